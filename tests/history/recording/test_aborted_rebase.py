"""Lines keep their writers when an aborted rebase applies its autostash."""

import pytest

from synapse_git.history.lines.writers import Cause, Writer

REBASE = Cause(Writer(("ana",), "probably"))


def test_lines_keep_their_writers_in_a_file_that_the_other_side_has_deleted(here):
    here.by_person("git switch -qc up; git rm -q a; git commit -qm up; git switch -q -")
    here.by_person("echo 'total = price(cart)' >>a; git commit -qam one")
    here.by_person(r"printf 'first\nprint(debug)\nsecond\nthird\n' >a; git commit -qam two")
    here.by_person("perl -ni -e 'print unless /debug/' a")
    here.by("ana", "echo 'total = price(cart, tax)' >>a", exact=True)
    before = here.state("a").ownership
    for command in ("git rebase -q --autostash up || true", "git rebase --abort"):
        here.sh(command)
        here.driver.record(REBASE)
    assert here.state("a").ownership == before


@pytest.mark.parametrize("mover", ["ana", "ben"])
@pytest.mark.parametrize("is_committed", [False, True])
def test_a_rename_keeps_its_writer_if_a_replayed_commit_adds_the_old_name(here, mover, is_committed):
    here.by_person("git switch -qc up; git rm -q a; git commit -qm up; git switch -q -")
    here.by_person(r"echo mine >>a; printf 'total = price(cart)\nprint(total)\n' >old; git add .; git commit -qm one")
    here.by(mover, "git mv old new")
    here.sh("git rebase -q --autostash up || true")
    here.driver.record(REBASE)
    if is_committed:
        here.sh("git add a; git commit -qm one")
        here.driver.record(REBASE)
    here.sh("git rebase --abort")
    here.driver.record(REBASE)
    assert here.state("new").ownership.owners == {Writer((mover,))}


@pytest.mark.parametrize("edited", ["total = price(cart, tax)", "show(basket)"])
@pytest.mark.parametrize("committer", ["ana", "ben"])
def test_a_replaced_line_of_the_replayed_commit_keeps_its_writer(here, edited, committer):
    """A slow rebase is also recorded at its new base, which has neither version of the line."""
    here.by_person(r"printf 'top = 1\nprice = 0\nend = 2\n' >cart.py; git add .; git commit -qm cart")
    here.by_person("git switch -qc up; echo theirs >>a; git commit -qam up; git switch -q -")
    here.by(committer, r"printf 'top = 1\ntotal = price(cart,tax)\nend = 2\nmore = f(3)\n' >cart.py")
    here.by(committer, "echo mine >>a; git commit -qam one")
    here.by("ana", rf"printf 'top = 1\n{edited}\n\nend = 2\nmore = f(3)\n' >cart.py")
    before = here.state("cart.py").ownership
    pause = """GIT_SEQUENCE_EDITOR="perl -pi -e 'print qq(break\\n) if 1..1'" """
    for command in (f"{pause} git rebase -qi --autostash up", "git rebase --continue || true", "git rebase --abort"):
        here.sh(command)
        here.driver.record(REBASE)
    assert here.state("cart.py").ownership == before
