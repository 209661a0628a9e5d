"""Makes `python -m etcd_renumber` run the command `etcd-renumber`."""

from etcd_renumber.cli.main import main

main()
