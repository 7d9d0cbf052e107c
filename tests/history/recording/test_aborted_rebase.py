"""An aborted rebase applies its autostash."""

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
