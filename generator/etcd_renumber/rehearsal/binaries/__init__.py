"""Downloads, builds and caches the programs that a lab runs."""
