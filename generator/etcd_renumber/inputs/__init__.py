"""Reads mapping.yaml and the facts of the hosts, collects facts over SSH, and writes new mappings."""
