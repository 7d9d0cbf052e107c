"""In a language without a parser, adjacent changes can be committed separately only in their original order."""

import re

import pytest

from tests.changes.recorded import numbered
from tests.changes.separability.shared_files import appended, plan


def offered(box, *arguments):
    """Run a `commit` that must be refused for lack of a parser, and return the commands that the refusal offers."""
    refused = box.synapse("commit", "-m", "x", *arguments)
    assert refused.code == 1 and "no parser" in refused.err
    return re.findall("`(.*?)`", refused.err)


@pytest.mark.parametrize("end", ["\n", "\r\n"])
def test_writers_commit_in_order_despite_later_edits_elsewhere(box, end):
    repo = appended(box, ["ana", "bob", "cy"], end)
    repo.edit("ana", "a b.rb", "line 2", "second")
    for writer in ("ana", "bob"):
        assert plan(repo, "cy").ties
        repo.synapse("commit", "-m", "x", "--of", writer)
        repo.record("you")
    assert plan(repo, "cy").ties == []


def test_the_earlier_writer_commits_after_many_later_edits(box):
    assert plan(appended(box, ["ana", *["bob"] * 55]), "ana").ties == []


@pytest.mark.parametrize("commands", [["git stash -q", "git stash pop -q"], ["mv 'a b.rb' c.rb"]])
def test_the_order_survives_a_stash_or_a_rename(box, commands):
    repo = appended(box, ["ana", "bob"])
    for command in commands:
        repo.run("ana", command)
    assert plan(repo, "bob").ties and not plan(repo, "ana").ties


WRITERS_OR_TURNS = pytest.mark.parametrize(
    ("writers", "second"),
    [(["ana", "bob", "cy"], ["--of", "bob", "--", "a b.rb"]), (["ana"] * 3, ["--of", "ana", "--turn", "2"])],
)


@WRITERS_OR_TURNS
def test_the_refusal_has_a_command_that_commits_the_earlier_changes(box, writers, second):
    repo = appended(box, writers)
    (commit,) = offered(box, *second)
    box.done("sh", "-c", commit)
    repo.synapse("commit", "-m", "x", *second)
    assert repo.git("show", "HEAD:a b.rb") == numbered() + "step_0\nstep_1\n"


@WRITERS_OR_TURNS
def test_the_refusal_has_a_command_that_undoes_the_later_changes(box, writers, second):
    repo = appended(box, writers[:2])
    repo.synapse("install")
    _, undo = offered(box, *second)
    box.done("sh", "-c", undo)
    assert repo.read("a b.rb") == numbered() + "step_0\n"
