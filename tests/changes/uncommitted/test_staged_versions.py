"""A change that exists only in the index survives another writer's commit of that file.

If it has to be overwritten, the commit prints a command that shows it.
"""

from tests.changes.recorded import Recorded, numbered


def with_staged_line(box):
    repo = Recorded(box, {"a": numbered()})
    repo.run("you", "sed 's/line 2$/staged/' a >b && mv b a && git add a && git restore --source=HEAD a")
    return repo


def test_the_users_staged_line_stays_staged(box):
    repo = with_staged_line(box)
    repo.edit("ana", "a", "line 9", "by ana")
    repo.synapse("commit", "-m", "x", "--of", "ana")
    committed = numbered().replace("line 9", "by ana")
    assert repo.git("show", "HEAD:a").split() == committed.split()
    assert repo.git("show", ":a").split() == committed.replace("line 2", "staged").split()


def test_commit_reports_a_staged_line_that_it_overwrites(box):
    repo = with_staged_line(box)
    blob = repo.git("rev-parse", ":a").strip()
    repo.edit("ana", "a", "line 2", "by ana")
    assert f"git show {blob}" in repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.status() == []


def test_the_writers_own_staged_version_is_replaced_silently(box):
    repo = Recorded(box, {"a": numbered()})
    repo.edit("ana", "a", "line 2\n", "line 2\ndebug\n")
    repo.git("add", "a")
    repo.write("ana", "a", numbered() + "by ana\n")
    assert "git show" not in repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.status() == []
