"""One record for each network plugin. `registry.py` lists them."""
