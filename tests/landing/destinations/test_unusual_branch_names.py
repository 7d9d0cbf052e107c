"""Git allows characters in a branch's name that Python takes for a line break or a space."""

import pytest


@pytest.mark.parametrize("character", ["\u2028", "\u2029", "\x85", "\xa0"], ids=ascii)
def test_a_branch_with_a_unicode_separator_is_pushed_and_updated(project, remote, character):
    name = f"a{character}b"
    root = project.branch("one")
    project.sh(f"git branch -m '{name}'; git push -qu origin HEAD; git commit -q --amend -m other", root)
    remote.colleague("echo >theirs.txt")
    assert remote.land(name)["status"] == "pushed"
    assert remote.sh(f"git rev-parse '{name}'") == project.sh("git rev-parse HEAD", root)
