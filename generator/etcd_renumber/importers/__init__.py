"""Imports a list of hosts for `init --from`.

reader.py      The entry point. It reads the input and tries each format in turn.
formats/       One module for each input format.
tables/        The machinery that the formats share: cells, titles, columns and roles.
options.py     The options --columns, --group and --cluster.
results.py     The result (`Table`), and the builder that the formats fill.
duplicates.py  Checks the result for repeated names and addresses.
networks.py    Derives the subnets from the result.
draft.py       Turns the result into the draft of a mapping.
"""
