"""The owner chooses whether edits warn or lock, and every member follows."""

import re

import pytest

from synapse_hub import hub_config
from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, edits_of, join, remove_edits_setting, start_team, switch
from tests.support.waiting import until

pytestmark = pytest.mark.hub


def test_members_follow_a_change_even_after_being_offline(team):
    a, b = team
    assert edits_of(a) == edits_of(b) == "lock"
    switch(a, "warn")
    until(lambda: edits_of(b) == "warn", PROMPTLY_S)
    b.stop_hub()
    switch(a, "lock")
    until(lambda: edits_of(b) == "lock", PROMPTLY_S)
    a.stop_hub()
    b.stop_hub()
    assert edits_of(b) == "lock"
    assert "owned by a" in b.synapse("team", "init", NAMESPACE, "--edits", "warn").err


def test_a_member_gets_the_setting_on_joining_and_keeps_it_as_owner(tmp_path):
    with Host(tmp_path, "a") as a, Host(tmp_path, "b") as b:
        assert join(b, *start_team(a, "--edits", "warn"), "--listen", "127.0.0.1:0").code == 0
        assert edits_of(b) == "warn"
        a.done("synapse-git", "team", "transfer", NAMESPACE, "b")
        assert edits_of(a) == edits_of(b) == "warn"
        switch(b, "lock")
        until(lambda: edits_of(a) == "lock", PROMPTLY_S)


def test_repeating_init_without_options_keeps_the_settings(tmp_path):
    with Host(tmp_path, "a") as a:
        start_team(a, "--edits", "warn", "--exclusion", "worktree", "--remote", "https://example.invalid/api")
        before = hub_config.read(a.state)
        a.cwd = a.init()
        a.done("git", "remote", "add", "origin", "https://example.invalid/private")
        a.done("synapse-git", "team", "init", NAMESPACE)
        assert hub_config.read(a.state) == before


@pytest.mark.parametrize("choice", ["warn", "lock"])
def test_doctor_asks_an_owner_that_has_no_mode_to_choose(tmp_path, choice):
    with Host(tmp_path, "a") as a:
        start_team(a)
        assert "warn and lock" not in a.synapse("doctor").out
        remove_edits_setting(a)
        a.done("synapse-git", "team", "init", NAMESPACE)
        assert edits_of(a) == ""
        a.done("sh", "-c", re.search(rf"synapse-git team init \S+ --edits {choice}", a.synapse("doctor").out)[0])
        assert edits_of(a) == choice
        assert "warn and lock" not in a.synapse("doctor").out


def test_an_unknown_value_from_a_later_release_counts_as_unset():
    assert hub_config.edits_from_peer("ask") == ""
