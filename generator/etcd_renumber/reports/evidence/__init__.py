"""Reads the evidence that a change left on the hosts, and compares it with the plan."""
