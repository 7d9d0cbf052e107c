"""The owner chooses whether edits warn or lock, and every member follows."""

import pytest

from synapse_hub import hub_config
from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, edits_of, join, start_team, switch
from tests.support.waiting import until

pytestmark = pytest.mark.hub


def test_members_follow_a_change_even_after_being_offline(team):
    a, b = team
    assert edits_of(a) == edits_of(b) == ""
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


def test_an_unknown_value_from_a_later_release_counts_as_unset():
    assert hub_config.edits_from_peer("ask") == ""
