"""The parts that both kinds of test cluster share: namespaces, processes, hosts and the write load."""
