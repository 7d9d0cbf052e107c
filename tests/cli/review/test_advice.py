"""A suggested command does no more than the sentence that introduces it says. Each test runs the command."""

import pytest

from tests.changes.recorded import Recorded, numbered

ODD_NAMES = ["plain", "two words", "[o]ther", "*", "-dash", ":!colon"]


def advice(text, sentence):
    """Return the command that follows ``sentence`` on its line of ``text``."""
    (line,) = [line for line in text.splitlines() if sentence in line]
    return line[line.index("synapse-git ", line.index(sentence)) :]


def tied(box, name="plain"):
    """Return a repository in which the user has rewritten a line of Ana's. Both also have changes in src/other."""
    repo = Recorded(box, {f"src/{name}": "send(body)\n", "src/other": numbered(), "docs/guide": "guide\n"})
    repo.begin_turn("ana")
    repo.write("ana", f"src/{name}", "send(body, a)\n")
    repo.edit("ana", "src/other", "line 2\n", "by ana\n")
    repo.write("you", f"src/{name}", "send(body, a, b)\n")
    repo.edit("you", "src/other", "line 9\n", "MINE\n")
    return repo


@pytest.mark.parametrize("name", ODD_NAMES)
def test_a_refused_undo_advises_including_only_the_users_dependent_edit(box, name):
    repo = tied(box, name)
    repo.synapse("install")
    box.cwd = repo.root / "src"
    refusal = box.synapse("undo", "--last").out
    assert "your edit here depends on what would be undone" in refusal
    assert refusal.index("yourself") < refusal.index("synapse-git undo")
    assert "+send(body, a)" in box.done("sh", "-c", advice(refusal, "yourself"))
    box.done("sh", "-c", advice(refusal, "with your corrections"))
    assert repo.read(f"src/{name}") == "send(body)\n"
    assert repo.read("src/other") == numbered().replace("line 9", "MINE")


def test_the_advice_of_a_dry_run_is_a_dry_run_in_the_same_checkout(box):
    repo = tied(box)
    repo.synapse("install")
    before = repo.picture()
    box.cwd = repo.root.parent
    refusal = box.synapse("undo", "--last", "--dry-run", "-C", "repo/src", "--", "plain").err
    shown = box.run("sh", "-c", advice(refusal, "with your corrections")).text
    assert "This was a dry run" in shown and "src/other" not in shown
    assert repo.picture() == before


def test_the_advised_undo_includes_all_of_a_dependent_later_turn(box):
    repo = Recorded(box, {"a": "send(body)\n"})
    for parameter in ("first", "second"):
        repo.begin_turn("ana")
        repo.write("ana", "a", f"send(body, {parameter})\n")
        repo.write("ana", parameter, f"{parameter}\n")
    repo.synapse("install")
    box.done("sh", "-c", advice(box.synapse("undo", "--turn", "1").out, "with turn 2, in a, first, second"))
    assert repo.status() == []


def test_the_previous_turn_is_offered_for_the_same_paths(box):
    repo = Recorded(box, {"a": "a\n", "b": "b\n"})
    repo.begin_turn("ana")
    repo.run("ana", "echo one >>a; echo two >>b")
    repo.begin_turn("ana")
    repo.synapse("install")
    box.done("sh", "-c", advice(box.synapse("undo", "--last", "--", "a").out, "To undo turn 1"))
    assert repo.status() == [" M b"]


@pytest.mark.parametrize("name", ODD_NAMES)
def test_a_refused_commit_advises_including_the_users_edits_of_one_file(box, name):
    repo = tied(box, name)
    box.cwd = repo.root / "src"
    commit = ("commit", "--of", "ana", "-sm", "It's done")
    box.done("sh", "-c", advice(box.synapse(*commit).err, f"all changes by you in src/{name},"))
    assert repo.git("log", "-1", "--format=%B").startswith("It's done\n\nSigned-off-by")
    repo.synapse(*commit)
    assert repo.status() == [" M src/other"]
    assert repo.git("show", "HEAD:src/other") == numbered().replace("line 2", "by ana")


def test_the_advised_commit_includes_needed_definitions_from_other_files(box):
    repo = Recorded(box, dict.fromkeys(("app.py", "prices.py", "rates.py", "unrelated.py"), "import os\n"))
    repo.write("you", "rates.py", "import os\n\ndef tax_rate():\n    return 2\n")
    repo.write("you", "prices.py", "import os\nfrom rates import tax_rate\n\ndef gross():\n    return tax_rate()\n")
    repo.write("you", "unrelated.py", "import os\nMINE = 1\n")
    repo.write("ana", "app.py", "import os\nfrom prices import gross\nprint(gross())\n")
    box.done("sh", "-c", advice(box.synapse("commit", "--of", "ana", "-m", "x").err, "in prices.py, rates.py"))
    assert repo.status() == [" M unrelated.py"]


def test_the_advised_commit_of_unclaimed_files_keeps_the_selected_turn(box):
    repo = Recorded(box, {"src/held": "held\n", "src/free": numbered()})
    repo.begin_turn("ana")
    repo.write("ana", "src/held", "changed\n")
    repo.edit("ana", "src/free", "line 2\n", "first\n")
    repo.begin_turn("ana")
    repo.edit("ana", "src/free", "line 6\n", "second\n")
    repo.edit("you", "src/free", "line 11\n", "MINE\n")
    repo.synapse("install")
    repo.synapse("claim", "src/held", "--agent", "bob")
    box.cwd = repo.root / "src"
    refusal = box.run("sh", "-c", "synapse-git commit --of ana --turn 1 -m x").err
    box.done("sh", "-c", advice(refusal, "Commit the rest"))
    assert repo.git("show", "HEAD:src/free") == numbered().replace("line 2", "first")


def test_the_advice_for_recover_list_with_a_glob_only_lists(box):
    repo = Recorded(box, {"a.txt": "a\n"})
    repo.write("you", "a.txt", "a\nMINE\n")
    repo.run("ana", "git restore a.txt")
    box.cwd = repo.root.parent
    refusal = box.synapse("recover", "-C", "repo", "--list", "*.txt").err
    assert "Saved versions" in box.done("sh", "-c", advice(refusal, "without quotes").partition("    ")[0])
    assert repo.read("a.txt") == "a\n"
