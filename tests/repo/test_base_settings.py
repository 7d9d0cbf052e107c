"""The stricter of two ``.synapse.toml`` applies: the checkout's, and the one on its base branch."""

import subprocess

import pytest

from synapse_git.history import sharing
from synapse_git.history.sharing import Shared
from synapse_git.repo import checkout, guard_settings

STRICT = '[guard]\nunclaimed = "refuse"\n'


@pytest.fixture
def remote(box):
    """The repository of which the box's directory is a clone."""
    origin = box.init("origin")
    box.done("git", "clone", "-q", origin, "clone")
    box.cwd /= "clone"
    return origin


def commit_rules(box, repository, text):
    box.write(".synapse.toml", text, cwd=repository)
    box.done("sh", "-c", "git add .synapse.toml && git commit -qm rules", cwd=repository)


def publish(box, remote, text):
    commit_rules(box, remote, text)
    box.done("git", "fetch", "-q")


def here(box):
    return checkout.find(str(box.cwd), box.env)


def policy(box):
    return guard_settings.of(here(box))


@pytest.mark.parametrize("switch", [("main",), ("-c", "old"), ("--detach",)], ids=" ".join)
def test_a_fetched_rule_applies_to_a_checkout_without_the_file(box, remote, switch):
    box.done("git", "switch", "-q", *switch)
    assert policy(box).unclaimed == "allow"
    publish(box, remote, STRICT)
    assert policy(box).unclaimed == "refuse"
    box.done("git", "pack-refs", "--all")
    assert policy(box).unclaimed == "refuse"


def test_each_setting_takes_the_stricter_of_the_two_values(box, remote):
    publish(box, remote, '[guard]\nunclaimed = "warn"\npre_push = "refuse"\nshow_task = false\n')
    box.write(".synapse.toml", '[guard]\nunclaimed = "refuse"\npre_push = "warn"\nshow_task = true\n')
    found = policy(box)
    assert (found.unclaimed, found.pre_push, found.show_task) == ("refuse", "refuse", False)


def test_a_file_is_shared_only_if_both_lists_allow_it(box, remote):
    publish(box, remote, '[guard]\nshare = ["src/"]\n')
    box.write(".synapse.toml", '[guard]\nshare = ["*.md"]\n')
    rules = sharing.read(here(box))
    shared = [path for path in ("src/a.py", "src/a.md", "a.md") if rules.of(here(box), path) is not Shared.NOTHING]
    assert shared == ["src/a.md"]


def test_a_rule_ends_once_both_files_have_dropped_it(box, remote):
    """The local main still has the rule, and does not count."""
    publish(box, remote, STRICT)
    box.done("sh", "-c", "git merge -q && git switch -qc feature")
    publish(box, remote, "")
    assert policy(box).unclaimed == "refuse"
    box.done("git", "merge", "-q", "origin/main")
    assert policy(box).unclaimed == "allow"


def test_a_mistake_in_the_bases_file_does_not_block_its_correction(box, remote):
    publish(box, remote, STRICT + 'pre_push = "never"\n')
    assert policy(box).unclaimed == "refuse"


def test_a_branch_of_a_release_has_that_releases_rules(box, remote):
    box.done("git", "branch", "release/1.0", cwd=remote)
    publish(box, remote, STRICT)
    box.done("git", "switch", "-qc", "fix", "origin/release/1.0")
    assert policy(box).unclaimed == "allow"


def test_without_a_remote_the_local_main_is_the_base_of_other_branches(box):
    box.cwd = box.init()
    box.done("git", "branch", "old")
    commit_rules(box, box.cwd, STRICT)
    box.done("git", "rm", "-q", ".synapse.toml")
    assert policy(box).unclaimed == "allow"
    box.done("git", "switch", "-q", "old")
    assert policy(box).unclaimed == "refuse"


def test_reading_the_rules_after_a_commit_starts_no_process(box, remote, monkeypatch):
    publish(box, remote, STRICT)
    policy(box)
    box.done("git", "commit", "-q", "--allow-empty", "-m", "more")
    found = here(box)
    monkeypatch.delattr(subprocess, "Popen")
    assert guard_settings.of(found).unclaimed == "refuse"
