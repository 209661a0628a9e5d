"""One module for each input format.

A format of lines has a function `read(lines, builder)`, which returns true if it recognizes the input. JSON and YAML
are parsed by documents.py, which passes the data on to ansible.py, etcdctl.py, installers.py or kubectl_nodes.py.
"""
