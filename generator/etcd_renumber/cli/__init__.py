"""The command line. Only this package prints or exits.

Each command has a module of the same name, with its options and its text. `main` registers the commands.
"""
