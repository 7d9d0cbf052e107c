"""If a pre-commit hook rewrites a turn's lines, undoing the turn removes the rewritten lines."""

import pytest

from tests.changes.undo.watched import Watched

COMMIT = "git add -A && git commit -qm work"


@pytest.mark.parametrize(("committer", "rewrite"), [("agent", "s/var (.*)/const $1 as Fixed/"), ("you", "s/=/ = /")])
def test_undo_removes_hook_rewritten_lines_and_keeps_another_turns(box, repo, committer, rewrite):
    checkout = Watched(box, ["a"])
    earlier = checkout.files()["a"][0]
    box.write(".git/hooks/pre-commit", f"#!/bin/sh\nperl -pi -e '{rewrite}' a new; git add a new\n")
    checkout.sh("chmod +x .git/hooks/pre-commit")
    checkout.turn("echo 'var first=1' >>a", "echo 'var only=1' >new")
    checkout.turn("echo 'var second=2' >>a")
    if committer == "agent":
        checkout.turn(COMMIT)
    else:
        checkout.by_hand(COMMIT)
    second = checkout.files()["a"][0].splitlines(keepends=True)[-1]
    assert second != "var second=2\n"

    box.done("synapse-git", "undo", "--turn", "1", "--committed")
    assert checkout.files() == {"a": (earlier + second, False)}
    box.done("synapse-git", "undo", "--turn", "2", "--committed")
    assert checkout.files() == {"a": (earlier, False)}
