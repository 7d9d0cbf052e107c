"""Tests for the part of the hub's overview that `status` prints."""

import time

from synapse_git.client import hub_client
from tests.cli.status.views import overview, status
from tests.support import shop
from tests.support.reviewing import start_agent


def changed_files(document):
    """Return the number of changed files by worktree name and writer."""
    return {(row["name"], one["name"]): one["work"]["files"] for row in document["branches"] for one in row["agents"]}


def for_status(box, *worktrees):
    with hub_client.connect_running(box.env, deadline=time.monotonic() + 120) as connection:
        return connection.ask("GET", "/v2/overview", [("Synapse-Worktrees", " ".join(worktrees))]).document


def test_status_has_changes_made_just_after_another_view_was_built(box):
    shop.create(box)
    agent = start_agent(box)
    for number in (1, 2, 3):
        overview(box)
        agent.write(f"note{number}.txt")
        box.write(f"mine{number}.txt")

        counts = {writer: files for (_, writer), files in changed_files(status(box)).items()}
        assert counts == {agent.name: number, "you": number}


def test_the_hub_reads_only_the_requested_repositories(repo, box):
    elsewhere = box.copy(repo, "elsewhere")
    box.done("synapse-git", "claim", "src", "--agent", "bob", cwd=elsewhere)
    box.done("synapse-git", "claim", "src", "--agent", "ana")
    (own,) = status(box)["branches"]

    assert len(overview(box)["worktrees"]) == 2
    assert [row["root"] for row in for_status(box, own["worktree"], "wt:unknown")["worktrees"]] == [own["root"]]


def test_without_the_guard_the_command_reads_the_branches_itself(box):
    """The hub runs no Git in such a repository, whether or not a claim has registered it."""
    shop.create(box)
    box.done("synapse-git", "uninstall")
    box.done("git", "worktree", "add", "-q", "-b", "side", "../side")
    box.done("git", "-C", "../side", "commit", "-q", "--allow-empty", "-m", "Try it")
    box.write("../side/new.txt")
    box.done("synapse-git", "claim", "src", "--agent", "bob")

    document = status(box)
    rows = {row["branch"]: row for row in document["branches"]}
    assert rows["side"]["ahead"] == 1
    assert changed_files(document) == {("side", "you"): 1}
    assert [row["head"] for row in for_status(box, rows["main"]["worktree"])["worktrees"]] == [""]
