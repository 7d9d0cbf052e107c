"""Test committing or undoing one writer's changes in a file that several writers have changed.

The changes must either be separated correctly, or the file must be left alone.
"""

import re

import pytest
from msgspec.structs import replace

from synapse_git.history.lines.writers import Writer
from synapse_git.history.storage.file_owners import Run
from tests.changes.recorded import Recorded, numbered

ANA = frozenset({Writer(("ana",))})


def left(outcome):
    """List the path and the reason for each place that an undo has left unchanged."""
    return [(place.path, place.why) for place in outcome.left]


def refusal(repo, *arguments):
    """Run a `commit` that must be refused, and return its error output."""
    head = repo.git("rev-parse", "HEAD")
    ended = repo.box.synapse("commit", "-m", "x", *arguments)
    assert ended.code == 1 and repo.git("rev-parse", "HEAD") == head
    return ended.err


@pytest.mark.parametrize(
    ("head", "anas", "both", "yours"),
    [
        ("open()|send(a)|", "open()|other|", "open()|check()|other|", "open()|check()|send(a)|"),
        ("open()|send(a)|", "open()|send(b)|", "start|send(b)|", "start|send(a)|"),
        ("lock(a)|free(a)|", "lock(b)|free(b)|", "lock(b)|use()|free(b)|", "lock(a)|use()|free(a)|"),
        ("send(a)|", "log()|send(a, b)|", "log()|check()|send(a, b)|", "check()|send(a)|"),
        ("top|end", "top|end|ana", "top|END|ana", "top|END"),
        ("top", "top|ana", "top|ana|you", "top|you"),
    ],
)
def test_undoing_a_replacement_keeps_the_users_adjacent_line_in_order(box, head, anas, both, yours):
    repo = Recorded(box, {"a": head.replace("|", "\n")})
    repo.begin_turn("ana")
    repo.write("ana", "a", anas.replace("|", "\n"))
    repo.write("you", "a", both.replace("|", "\n"))
    assert repo.undo("ana", last=True).left == []
    assert repo.read("a").split() == yours.replace("|", "\n").split()


def test_line_order_and_dependencies_survive_a_commit_of_other_lines(box):
    repo = Recorded(box, {"a": numbered(9) + "end"})
    repo.edit("ana", "a", "end", "by ana")
    repo.edit("you", "a", "by ana", "above\nby ana\nbelow")
    repo.edit("ana", "a", "line 3\n", "x = 1\n")
    repo.edit("bob", "a", "x = 1\n", "x = 2\n")
    repo.synapse("commit", "-m", "x")
    assert repo.git("show", "HEAD:a") == numbered(9) + "above\nend\nbelow"
    assert "--of ana --of bob" in refusal(repo, "--of", "bob")
    repo.undo("bob")
    repo.undo("ana")
    assert repo.status() == []


def test_a_line_inserted_into_a_rewrite_depends_on_the_rewrite(box):
    repo = Recorded(box, {"a": "return send(a)\n"})
    repo.write("ana", "a", "answer = send(a)\nfinish(answer)\n")
    repo.edit("you", "a", "finish", "log(answer)\nfinish")
    assert left(repo.undo("ana")) == [("a", "built_on")]
    assert "Commit those first" in refusal(repo)
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.git("show", "HEAD:a") == "answer = send(a)\nfinish(answer)\n"


def test_neighbouring_functions_that_end_alike_are_divided(box):
    def functions(*names):
        return "".join(f"function {name}() {{\n  run({name});\n  return true;\n}}\n\n" for name in names)

    repo = Recorded(box, {"a": functions("first", "last")})
    repo.write("bob", "a", functions("first", "b3", "last"))
    repo.write("ana", "a", functions("first", "a1", "b3", "last"))
    repo.write("bob", "a", functions("first", "b1", "a1", "b2", "b3", "last"))
    repo.edit("ana", "a", "run(first)", "run(first, 2)")
    repo.synapse("commit", "-m", "x", "--of", "bob")
    assert repo.git("show", "HEAD:a") == functions("first", "b1", "b2", "b3", "last")
    assert repo.undo("ana").left == [] and repo.status() == []


def test_text_that_another_writer_removed_is_not_committed(box):
    repo = Recorded(box, {"deleted": numbered(), "rewritten": numbered()})
    for path in ("deleted", "rewritten"):
        repo.edit("you", path, "line 2\n", "line 2\nfine\ntoken = hunter2\n")
    repo.edit("ana", "deleted", "token = hunter2\n", "")
    repo.edit("ana", "rewritten", "hunter2", "lookup()")
    assert refusal(repo).endswith("then try again: synapse-git commit --of ana --of you -m x -- rewritten\n")
    assert "Commit those first" not in refusal(repo, "--of", "ana")
    repo.synapse("commit", "-m", "x", "--", "deleted")
    repo.synapse("commit", "-m", "x", "--of", "ana", "--of", "you")
    assert repo.status() == [] and "hunter2" not in repo.git("log", "-p")


def test_line_owners_that_do_not_fit_head_are_not_used(box):
    repo = Recorded(box, {"a": "1\n2\n"})
    repo.write("ana", "a", "ana\n2\n")
    repo.write("you", "a", "ana\n2\nyou\n")

    def damage(recorder):
        state = recorder.store.file(recorder.id, "a")
        runs = (Run(1, removed_by=ANA, texts=(b"never there\n",)), *state.ownership.runs[1:])
        recorder.store.put_file(recorder.id, "a", replace(state, ownership=replace(state.ownership, runs=runs)))

    repo.with_recorder(damage)
    assert left(repo.undo("ana")) == [("a", "unverified")]
    assert repo.read("a") == "ana\n2\nyou\n"


@pytest.fixture
def converted(box):
    """A repository in which ana and then the user have changed files whose content Git converts.

    The exception is `plain`: its filter has no driver, so Git does not convert it.
    """
    attributes = "notebook filter=strip\nplain filter=unknown\nid ident\nlatin working-tree-encoding=ISO-8859-1\n"
    files = dict.fromkeys(("notebook", "plain", "latin"), numbered()) | {"id": "$Id$\n" + numbered()}
    repo = Recorded(box, files | {".gitattributes": attributes})
    repo.git("config", "filter.strip.clean", "sed /^output/d")
    repo.run("ana", r"rm id; git checkout -q id; for f in notebook plain id latin; do printf 'an\344\n' >>$f; done")
    repo.run("you", "for f in notebook plain id latin; do echo you >>$f; done")
    return repo


def test_a_converted_file_is_shown_and_committed_as_one_piece(converted):
    said = refusal(converted, "--of", "ana")
    assert re.findall(r"(\w+): Git converts it with a filter", said) == ["id", "latin", "notebook"]
    for path, is_divided in (("notebook", False), ("plain", True)):
        assert f"| {1 if is_divided else 2} +" in converted.synapse("diff", "--stat", "ana", "--", path)
    converted.synapse("commit", "-m", "x", "--of", "ana", "--of", "you")
    assert converted.status() == []


def test_a_converted_file_is_undone_one_writer_after_the_other(converted):
    whole = ("id", "latin", "notebook")
    assert left(converted.undo("ana", *whole)) == [(path, "filtered") for path in whole]
    assert converted.undo("you").left == []
    assert all((converted.root / path).read_bytes().endswith(b"line 12\nan\344\n") for path in whole)
    assert converted.undo("ana").left == [] and converted.status() == []


@pytest.mark.parametrize("last", [False, True])
def test_undo_restores_the_users_version_including_lines_a_filter_hides(box, last):
    repo = Recorded(box, {".gitattributes": "*.nb filter=strip\n", "a.nb": numbered()})
    repo.git("config", "filter.strip.clean", "sed /^output/d")
    repo.run("you", "echo you >>a.nb; echo output >>a.nb")
    files, yours = repo.picture(), repo.synapse("diff")
    repo.begin_turn("ana")
    repo.edit("ana", "a.nb", "line 2\n", "by ana\n")
    repo.edit("ana", "a.nb", "line 9\n", "")
    assert repo.undo("ana", last=last).left == []
    assert (repo.picture(), repo.synapse("diff")) == (files, yours)


@pytest.mark.parametrize("last", [False, True])
def test_undo_needs_force_to_discard_lines_a_clean_filter_hides(box, last):
    repo = Recorded(box, {".gitattributes": "*.nb filter=strip\n", "run.nb": numbered(), "fresh.nb": numbered()})
    repo.git("config", "filter.strip.clean", "sed /^output/d")
    repo.run("you", "echo output >>run.nb")
    repo.begin_turn("ana")
    repo.run("ana", "for f in run fresh new; do echo ana >>$f.nb; done; echo output >>new.nb")
    assert left(repo.undo("ana", last=last)) == [("run.nb", "filtered")]
    assert repo.undo("ana", "fresh.nb", "new.nb", last=last).left == []
    assert repo.status() == [" M run.nb"] and "output" in repo.read("run.nb")
    repo.undo("ana", last=last, force=True)
    assert repo.status() == []


def test_undo_leaves_a_file_whose_filter_the_hub_does_not_run(box):
    outer = box.init("outer")
    inner = box.init("lib")
    attributes = "echo 'f filter=up' >.gitattributes; echo text >f; git add .; git commit -qm f"
    box.done("sh", "-c", attributes, cwd=inner)
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "add", "-q", inner, "lib", cwd=outer)
    box.done("synapse-git", "install", cwd=outer)
    box.cwd = outer / "lib"
    box.done("git", "config", "filter.up.clean", "tr A-Z a-z")
    box.write("f", "CHANGED\n")
    box.done("synapse-git", "claim", "f", "-t", "start-the-hub")
    ended = box.synapse("undo", "you", "--force")
    assert ended.code == 1 and "use git restore" in ended.out
    assert (box.cwd / "f").read_text() == "CHANGED\n"
