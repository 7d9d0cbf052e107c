"""The recorder may scan the files in the middle of a rebase."""

from synapse_git.history.lines.writers import CallKind, Cause, Writer

REBASE = Cause(Writer(("ana",), "probably"), call="rebase", kind=CallKind.ONLY_GIT)


def test_an_autostashed_edit_of_a_replayed_line_keeps_its_writer(here):
    here.by_person("git switch -qc up; echo up >>b; git commit -qam up; git switch -q -")
    here.by_person("echo 'total = price(cart)' >new; git add new; git commit -qm new")
    here.by("ana", "echo 'total = price(cart, tax)' >new")
    # A failing signer stops the rebase between writing the files and committing them.
    here.sh("git -c gpg.program=false -c commit.gpgSign=true rebase -q --autostash up || true")
    here.driver.record(REBASE)
    here.sh("git commit -qm new; git -c core.editor=true rebase --skip")
    here.driver.record(REBASE)
    assert here.state("new").ownership.owners == {Writer(("ana",))}
