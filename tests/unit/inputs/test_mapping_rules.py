"""Keys of a mapping that do not fit together."""

from etcd_renumber.inputs.mapping_rules import check_method_keys


def test_a_key_of_two_other_methods_is_reported_once_and_names_both():
    (problem,) = check_method_keys({"method": "restore", "snapshots": "each"}, {"": "mapping.yaml"})
    assert (problem.code, problem.key) == ("key-of-other-method", "snapshots")
    assert "rolling" in problem.hint and "bridge" in problem.hint
