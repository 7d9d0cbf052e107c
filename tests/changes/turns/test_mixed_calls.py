"""Test who gets a line when one tool call both runs Git and edits files, or writes text that is also in the stash."""

import pytest

from tests.changes.turns.clone import Clone, put

RENAME = "sed -i.bak 's/MINE/MINE2/; s/UPSTREAM/UPSTREAM_RENAMED/' long && rm long.bak"


def all_text(repo):
    return "".join(file.read_text() for file in repo.iterdir() if file.is_file())


@pytest.mark.parametrize("pop", ["pop", "apply"])
@pytest.mark.parametrize("then", [RENAME, "git mv long moved", "mv notes moved"])
def test_undo_keeps_user_lines_that_one_call_popped_and_changed(box, repo, pop, then):
    clone = Clone(box)
    clone.turn("touch README.md")
    clone.sh("git stash -qu")
    clone.turn(f"git stash {pop} -q && {then}")
    assert clone.needs("loss") == []
    box.synapse("undo", "--last")
    box.synapse("undo", clone.agent.name)
    assert "MINE" in all_text(repo) and "NOTES" in all_text(repo)


@pytest.mark.parametrize("merge", ["merge -q --squash", "merge -q --no-commit", "cherry-pick -n"])
def test_a_merge_and_an_edit_in_one_call_are_told_apart(box, row_agent, merge):
    clone = Clone(box, start_agent=row_agent)
    clone.sh("git checkout -q long")
    clone.turn(f"git {merge} main && {put(60, 'AGENT')} && {RENAME}")
    assert clone.in_turn() == ["+AGENT", "+UPSTREAM_RENAMED", "-UPSTREAM"]
    box.done("synapse-git", "undo", "--last")
    assert box.done("git", "diff") == "" and "UPSTREAM\n" in (box.cwd / "long").read_text()


def test_undo_keeps_a_colleagues_line_that_one_call_squashed_and_moved(box, repo):
    clone = Clone(box)
    clone.sh("git checkout -q long")
    clone.turn("git merge -q --squash main && git mv long moved")
    box.done("synapse-git", "undo", "--last")
    assert clone.in_turn() == [] and "UPSTREAM" in all_text(repo)


@pytest.mark.parametrize(
    "write",
    [
        "printf 'AGENT1\\nAGENT2\\n' >>long",
        "printf 'AGENT1\\nAGENT2\\n' >>long && git add long",
        'python3 -c \'open("long", "a").write("AGENT1\\nAGENT2\\n")\'',
    ],
)
def test_written_lines_are_the_agents_even_if_a_stash_has_them(box, row_agent, write):
    clone = Clone(box, start_agent=row_agent)
    clone.sh(f"git checkout -q long; {write}; git stash -q")
    clone.turn(write)
    assert (clone.in_turn(), clone.shown("you")) == (["+AGENT1", "+AGENT2"], ["+NOTES"])


def test_lines_written_and_stashed_in_one_call_stay_the_agents(box, repo):
    clone = Clone(box)
    clone.turn(f"{put(60, 'AGENT')}; echo AGENT2 >new; git stash -qu")
    clone.sh("git stash pop -q")
    assert (clone.shown(clone.agent.name), clone.shown("you")) == (["+AGENT", "+AGENT2"], ["+MINE", "+NOTES"])


@pytest.mark.parametrize("path", ["long", "notes"])
def test_replacing_one_user_line_and_stashing_keeps_the_other_lines(box, repo, path):
    clone = Clone(box)
    clone.sh(f"printf 'KEPT_ONE\\nREPLACED\\nKEPT_TWO\\n' >>{path}; git add {path}")
    clone.turn(f"perl -pi -e 's/REPLACED/AGENT/' {path} && git stash -q")
    assert clone.in_turn() == ["+AGENT"]
    clone.sh("git stash pop -q")
    assert clone.shown("you") == ["+MINE", "+NOTES"]
    assert clone.shown(clone.agent.name) == ["+AGENT"]
    box.done("synapse-git", "undo", "--last")
    assert (repo / path).read_text().endswith("KEPT_ONE\nREPLACED\nKEPT_TWO\n")


def test_a_discard_and_its_recovery_cancel_out_around_an_edit(box, repo):
    clone = Clone(box)
    clone.turn("git checkout -q long", put(60, "AGENT"), "synapse-git recover long")
    assert clone.in_turn() == ["+AGENT"]


def test_stash_and_pop_do_not_move_lines_into_a_later_turn(box, repo):
    clone = Clone(box)
    clone.sh("git checkout -q long")
    clone.turn("echo AGENT >>long")
    clone.turn("git stash -q", "git rebase -q main", "git stash pop -q")
    assert (clone.in_turn(1), clone.in_turn(2)) == (["+AGENT"], [])


def test_a_pop_and_an_edit_in_one_call_are_told_apart(box, repo):
    """HEAD has not changed between the stash and the pop."""
    clone = Clone(box)
    before = (repo / "long").read_text()
    clone.turn("git stash -q", f"git stash pop -q && {RENAME}")
    box.done("synapse-git", "undo", "--last")
    assert (repo / "long").read_text() == before


def test_an_edit_after_a_pop_in_a_slow_call_is_the_agents(box, repo):
    clone = Clone(box)
    before = (repo / "long").read_text()
    clone.turn("git stash -q")
    clone.slow_turn("git stash pop -q", RENAME)
    box.done("synapse-git", "undo", "--last")
    assert (repo / "long").read_text() == before


def test_undo_restores_work_that_a_slow_call_stashed_and_dropped(box, repo):
    clone = Clone(box)
    clone.slow_turn("git stash -q", "git stash drop -q")
    box.done("synapse-git", "undo", "--last")
    assert (clone.shown("you"), clone.needs("loss")) == (["+MINE", "+NOTES"], [])


@pytest.mark.parametrize(
    "steps",
    [
        ("git stash -q", "git mv long moved", "git stash pop -q"),
        ("cp long copy", "git checkout -q long", "mv copy long", put(60, "AGENT")),
        ("git stash -q", "git stash pop -q", put(60, "AGENT")),
    ],
)
def test_the_user_keeps_changes_that_a_slow_call_removes_and_restores(box, repo, steps):
    clone = Clone(box)
    before = (repo / "long").read_text().replace("line 20\n", "")
    box.write("long", before)
    clone.slow_turn(*steps)
    assert clone.shown("you") == ["+MINE", "+NOTES"]
    box.done("synapse-git", "undo", "--last")
    assert (repo / "long").read_text() == before


@pytest.mark.parametrize("is_slow", [False, True])
def test_a_deletion_uncommitted_by_a_reset_is_not_the_agents(box, repo, is_slow):
    """The agent commits the user's deletion of a line. In its next turn it resets that commit and runs a script."""
    clone = Clone(box)
    before = (repo / "long").read_text().replace("line 20\n", "")
    box.write("long", before)
    clone.turn("git commit -qm mine long")
    steps = ("git reset -q HEAD~", put(60, "AGENT"))
    if is_slow:
        clone.slow_turn(*steps)
    else:
        clone.turn(" && ".join(steps))
    box.done("synapse-git", "undo", "--last")
    assert (repo / "long").read_text() == before


@pytest.mark.parametrize(
    "commands",
    [
        ("git stash -q", "git mv long moved && git stash pop -q"),
        ("git add notes && git commit -qm mine long notes", "git mv long moved; mv notes docs", "git reset -q HEAD~"),
    ],
)
def test_undo_keeps_user_lines_that_returned_in_a_renamed_file(box, repo, commands):
    clone = Clone(box)
    clone.turn(*commands)
    box.done("synapse-git", "undo", clone.agent.name)
    assert clone.shown("you") == ["+MINE", "+NOTES"]


def test_a_line_of_uncertain_writer_stays_with_the_line_it_replaces(box, repo):
    clone = Clone(box)
    clone.turn("git stash -q", "git rebase -q main", f"git stash pop -q && {RENAME}")
    yours = box.synapse("diff", "you").out
    assert ("-line 15" in yours) == ("+MINE" in yours)
    box.done("synapse-git", "undo", "--last")
    assert "MINE" in (repo / "long").read_text()


def test_popping_and_editing_the_agents_own_stash_leaves_the_writer_certain(box, repo):
    clone = Clone(box)
    clone.sh("git checkout -q long")
    edit = "sed -i.bak s/AGENT/AGENT2/ long && rm long.bak"
    clone.turn(put(60, "AGENT"), "git stash -q", "git rebase -q main", f"git stash pop -q && {edit}")
    assert clone.shown(clone.agent.name) == ["+AGENT2"]


@pytest.mark.parametrize("is_seen_between", [False, True])
def test_a_users_deletion_stays_stashed_when_one_call_stashes_and_formats(box, repo, is_seen_between):
    clone = Clone(box)
    clone.sh("git show HEAD:long | grep -v FEATURE >long")
    rewrite = "perl -pi -e 's/^FEATURE/FEATURE /' long"
    call = clone.agent.begin("Bash", {"command": f"git stash -q && {rewrite}"})
    between = "synapse-git diff" if is_seen_between else "true"
    clone.agent.shell(f"git stash -q; {between}; {rewrite}")
    clone.agent.end(call)
    assert (clone.in_turn(), clone.shown("you")) == (["+FEATURE", "-FEATURE"], ["+NOTES"])
    box.done("synapse-git", "undo", "--last")
    assert box.done("git", "diff") == ""


@pytest.mark.parametrize("then", ["mv long moved", "rm long"])
def test_undo_restores_a_file_that_one_call_stashed_and_removed(box, repo, then):
    clone = Clone(box)
    clone.turn(f"git stash -q && {then}")
    box.done("synapse-git", "undo", "--last")
    assert box.done("git", "status", "--porcelain").split() == ["??", "notes"]
    clone.sh("git stash pop -q")
    assert clone.shown("you") == ["+MINE", "+NOTES"]


def test_a_users_deletion_during_a_build_is_not_mistaken_for_a_pop(box, repo):
    """The agent has stashed a deletion. The user deletes the same line while the agent runs `cargo build`."""
    clone = Clone(box)
    clone.sh("git checkout -q long")
    delete = "sed -i.bak /FEATURE/d long; rm long.bak"
    clone.turn(delete, "git stash -q")
    clone.sh("sleep 0.1; git add notes; sleep 0.1")  # the index is newer than the stash, as it is after a pop
    with clone.agent.calling("Bash", command="cargo build"):
        clone.sh(delete)
    assert clone.shown(clone.agent.name) == []
    assert clone.shown(f"{clone.agent.name} or you") == ["-FEATURE"]
