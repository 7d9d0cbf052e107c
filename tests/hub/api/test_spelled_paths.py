"""A claim over HTTP protects what the command's claim protects."""

import pytest

from synapse_git.base.errors import Refused
from synapse_git.client import hub_client


@pytest.fixture
def ask(box):
    """Return a function that claims paths over HTTP, in a guarded checkout with links, and returns the granted ones."""
    box.cwd = box.init()
    for name in ("src/a.py", "pages/[id].tsx", "pages/i.tsx"):
        box.write(name)
    (box.cwd / "link.py").symlink_to("src/a.py")
    (box.cwd / "code").symlink_to("src")
    box.done("synapse-git", "install")
    first = box.synapse("claim", "other", "--json", agent="ana").json()

    def ask(*paths, **fields):
        place = {"namespace": first["namespace"], "worktree": first["worktree"]}
        body = {"agent": "ana", "task_id": "t", "paths": paths, **place, **fields}
        return hub_client.command(box.env, "/v2/claim", body).claim["paths"]

    return ask


def test_links_are_followed_and_a_second_request_replaces(ask):
    assert ask("link.py") == ["link.py", "src/a.py"]
    assert ask("code/new.py") == ["src/new.py"]
    assert ask("code", add=True) == ["code", "src", "src/new.py"]
    assert ask("link.py", task_id="shared", worktree="") == ["link.py", "src/a.py"]


def test_case_is_folded_only_where_git_ignores_it(box, ask):
    box.done("git", "config", "core.ignorecase", "false")
    assert ask("README") == ["README"]
    box.done("git", "config", "core.ignorecase", "true")
    assert ask("README") == ["readme"]


def test_patterns_are_refused_and_real_names_are_not(ask):
    for path in ("src/*.py", "src/{a,b}.py", "src/a.py:10-20", ".git/config"):
        with pytest.raises(Refused) as refusal:
            ask(path)
        assert refusal.value.reason == "INVALID_SCOPE"
    assert ask("pages/[id].tsx", "pages/[new].tsx") == ["pages/[id].tsx", "pages/[new].tsx"]
    assert ask("src/*.py", task_id="name", worktree="names") == ["src/*.py"]
    assert ask() == []
