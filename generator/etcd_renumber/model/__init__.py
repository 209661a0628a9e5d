"""The immutable types that all other packages share: mapping, facts, plan, problems and run records. No I/O."""
