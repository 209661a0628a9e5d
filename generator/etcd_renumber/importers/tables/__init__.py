"""The machinery that the formats share. No module here belongs to a single format.

cells.py splits lines, titles.py interprets the header, columns.py selects the columns, and rows.py reads the hosts.
roles.py and clusters.py select the rows. ambiguity.py, typos.py and incomplete_hosts.py report doubtful input.
"""
