"""The immutable map in the hub's state behaves like a dict that is copied for each change."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from synapse_hub.core.persistent_map import Map

KEYS = st.sampled_from([0, 1, "a", "b", ("", "task"), ("acme", "task")])


@given(steps=st.lists(st.tuples(KEYS, st.none() | st.integers(0, 3))))
def test_every_version_of_a_map_stays_equal_to_a_copied_dict(steps):
    versions = [(Map(), {})]
    for key, value in steps:
        found, model = versions[-1]
        if value is not None:
            versions.append((found.set(key, value), {**model, key: value}))
        elif key in model:
            versions.append((found.delete(key), {one: model[one] for one in model if one != key}))
        else:
            with pytest.raises(KeyError):
                found.delete(key)
    for found, model in versions:
        assert found == Map(model) == Map(model.items())
        assert dict(found.items()) == {key: found[key] for key in found} == model
        assert sorted(found.values()) == sorted(model.values())
        assert (len(found), "a" in found, found.get("a", -1)) == (len(model), "a" in model, model.get("a", -1))
