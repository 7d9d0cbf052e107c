"""Lines that Git only moved, as in a stash or a rebase, keep their writer and belong to no turn.

The tests use one checkout that has the user's uncommitted work (see `clone`). Each line that somebody writes has a
mark, so a test knows its writer without any diff.
"""

import json
import random
from contextlib import closing

import pytest
from msgspec.structs import replace

from synapse_git.history.lines.writers import Writer
from synapse_git.history.storage import location
from synapse_git.history.storage.store import Store
from tests.changes.recorded import Recorded, numbered
from tests.changes.turns.clone import CONTINUE, MARK, Clone, put
from tests.faults.scale import variants

CHORES = {
    "autostash": ["git rebase -q --autostash main"],
    "autostash of a merge": ["git merge -q --no-edit --autostash main"],
    "autostash, then a squash": ["git rebase -q --autostash main; git reset -q --soft main; git commit -qm all"],
    "stash and pop": ["git stash -qu", "git rebase -q main", "git stash pop -q"],
    "stash and pop in one call": ["git stash -qu; git rebase -q main; git stash pop -q"],
    "apply and drop": ["git stash -qu", "git switch -q main", "git stash apply -q", "git stash drop -q"],
    "there and back": ["git stash -q; git switch -q main", "git switch -q feat; git stash pop -q"],
}


# If one call both commits and edits, it takes a hub to record the files between those two steps.
@pytest.mark.parametrize("edits", ["before", "after", pytest.param("in the same call", marks=pytest.mark.needs_hub)])
@pytest.mark.parametrize("name", CHORES)
def test_a_turn_and_its_undo_include_only_the_agents_lines(box, row_agent, name, edits):
    clone, edit = Clone(box, start_agent=row_agent), put(60, "AGENT")
    *first, last = CHORES[name]
    commands = {
        "before": [edit, *first, last],
        "after": [*first, last, edit],
        "in the same call": [*first, f"{last}; {edit}"],
    }
    clone.turn(*commands[edits])
    assert (clone.in_turn(), clone.shown("you")) == (["+AGENT"], ["+MINE", "+NOTES"])
    before = (box.cwd / "long").read_text()
    box.done("synapse-git", "undo", "--last")
    assert ((box.cwd / "long").read_text(), (box.cwd / "notes").read_text()) == (
        before.replace("AGENT", "line 60"),
        "NOTES\n",
    )


def test_a_pop_and_an_edit_are_told_apart_despite_crlf_conversion(box, repo):
    box.write(".gitattributes", "long text eol=crlf\n")
    clone = Clone(box, line_end="\r")
    clone.turn("git stash -q", f"git rebase -q main; git stash pop -q; {put(60, 'AGENT')}")
    before = (repo / "long").read_bytes()
    box.done("synapse-git", "undo", "--last")
    assert (clone.in_turn(), (repo / "long").read_bytes()) == (["+AGENT"], before.replace(b"AGENT", b"line 60"))


RESOLVE = "sed -i.bak '/^[<=>]\\{7\\}/d; /^FEATURE/d; s/^UPSTREAM2/AGENT/' long; rm long.bak"
KEEP_BOTH = "sed -i.bak '/^[<=>]\\{7\\}/d' long; rm long.bak"
RESOLUTION = ["+AGENT", "-<<<<<<<", "-=======", "->>>>>>>", "-FEATURE", "-UPSTREAM2"]


@pytest.mark.parametrize(
    ("then", "expected"),
    [
        ([RESOLVE, CONTINUE], RESOLUTION),
        ([f"{RESOLVE}; {CONTINUE}"], RESOLUTION),
        ([KEEP_BOTH, CONTINUE], RESOLUTION[1:4]),
        (["git rebase --abort"], []),
    ],
)
def test_a_conflicting_autostash_rebase_puts_only_the_resolution_in_the_turn(box, repo, then, expected):
    clone = Clone(box, upstream=put(30, "UPSTREAM2"))
    clone.turn("git rebase -q --autostash main", *then)
    assert (clone.in_turn(), clone.shown("you")) == (expected, ["+MINE", "+NOTES"])
    before = (repo / "long").read_text()
    said = box.synapse("undo", "--last").text
    assert (repo / "long").read_text() == before and ("is committed" in said) == bool(expected)


def test_conflict_markers_from_a_pop_belong_to_no_turn(box, repo):
    clone = Clone(box, upstream=put(15, "UPSTREAM2"))
    clone.turn("git stash -q", "git rebase -q main", "git stash pop -q")
    assert clone.in_turn() == [] and "+MINE" in clone.shown("you")
    assert [item["text"] for item in clone.needs("stashed")] == ["claude-1 left your work in long in a conflict"]


@pytest.mark.parametrize("upstream", ["true", "echo theirs >>src/a.py"])
@pytest.mark.parametrize("name", ["autostash", "stash and pop"])
def test_the_undo_of_a_rename_that_was_stashed_never_deletes_the_file(box, row_agent, name, upstream):
    clone = Clone(box, upstream=upstream, start_agent=row_agent)
    clone.turn("git mv src/a.py src/renamed.py", *CHORES[name])
    undone = box.synapse("undo", "--last")
    assert undone.code == 0 or upstream != "true", undone.text
    expected = "a = 1\n" if upstream == "true" else "a = 1\ntheirs\n"
    assert (box.cwd / ("src/renamed.py" if undone.code else "src/a.py")).read_text() == expected


def test_deletions_stay_the_users_through_an_autostash_across_a_rename(box, repo):
    clone = Clone(box, upstream="git mv long moved")
    clone.sh("sed -i.bak '/^line 8$/d' long; rm long.bak")
    clone.turn("git rebase -q --autostash main", "echo AGENT >new")
    before = (repo / "moved").read_text()
    assert "moved" not in box.done("synapse-git", "diff", clone.agent.name, "--stat")
    box.done("synapse-git", "undo", "--last")
    assert (repo / "moved").read_text() == before


def test_reindenting_in_the_same_call_as_a_pop_belongs_to_the_turn(box, repo):
    clone = Clone(box)
    before = (repo / "long").read_text()
    clone.turn("git stash -q", f"git stash pop -q; {put(20, '    line 20')}")
    box.done("synapse-git", "undo", "--last")
    assert (repo / "long").read_text() == before


def test_a_reset_to_other_commits_shows_only_what_it_discarded(box, repo):
    clone = Clone(box)
    clone.turn("git reset -q --hard main")
    assert clone.in_turn() == ["-MINE"]


def test_an_edit_is_the_agents_even_if_it_matches_the_previous_branch(box, repo):
    clone = Clone(box)
    clone.turn("git stash -q", f"git switch -q main; git checkout -q main^ long; {put(30, 'FEATURE')}")
    assert clone.in_turn() == clone.shown(clone.agent.name) == ["+FEATURE", "-UPSTREAM"]


def test_discarding_an_applied_stash_belongs_to_the_discarding_turn(box, repo):
    clone = Clone(box)
    clone.turn("git stash -q", "git stash apply -q")
    clone.turn("git checkout -q long")
    assert (clone.in_turn(1), clone.in_turn(2)) == ([], ["-MINE"])


ADD = "git worktree add -q ../there -b there"
CARRIED = {
    "one call": [f"git stash -qu; {ADD}; git -C ../there stash pop -q"],
    "own calls": ["git stash -qu", ADD, "git -C ../there stash pop -q"],
    "a patch": [ADD, "git diff | git -C ../there apply; mv notes ../there; git checkout -q long"],
    "copied first": [ADD, "cp long notes ../there", "git checkout -q long; rm notes"],
    "removed first": [
        "git diff >../patch; git checkout -q long",
        ADD,
        "cd ../there; git apply ../patch; mv ../repo/notes .",
    ],
}


@pytest.mark.parametrize("name", CARRIED)
def test_lines_carried_to_another_worktree_stay_the_users(box, repo, name):
    clone = Clone(box)
    *first, last = CARRIED[name]
    clone.turn(*first, f"{last}; {put(60, 'AGENT', '../there/long')}")
    there = repo.parent / "there"
    assert (clone.in_turn(), clone.shown("you", cwd=there)) == (["+AGENT"], ["+MINE", "+NOTES"])
    assert clone.needs("loss") == clone.needs("stashed") == []


@pytest.mark.parametrize("path", ["long", "src/a.py"])
def test_a_turns_lines_carried_to_another_worktree_are_undone_there(box, repo, path):
    clone, there = Clone(box), repo.parent / "there"
    clone.turn(f"echo AGENT >>{path}", ADD, "git stash -q; git -C ../there stash pop -q")
    box.done("synapse-git", "undo", "--last", cwd=there)
    assert (clone.shown(clone.agent.name, cwd=there), clone.shown("you", cwd=there)) == ([], ["+MINE"])


def test_a_carried_file_keeps_its_writers_if_its_arrival_is_recorded_first(box, repo):
    clone, there = Clone(box), repo.parent / "there"
    carry = "cp long ../there/long; synapse-git -C ../there diff; git checkout -q long"
    clone.turn("echo AGENT >>long", ADD, carry)
    assert (clone.shown(clone.agent.name, cwd=there), clone.shown("you", cwd=there)) == (["+AGENT"], ["+MINE"])


def test_lines_that_an_agent_recovers_are_in_no_turn(box, repo):
    clone = Clone(box)
    clone.turn("git checkout -q long")
    clone.turn("synapse-git recover long")
    clone.turn("git checkout -q long", "synapse-git recover long")
    assert [clone.in_turn(number) for number in (1, 2, 3)] == [["-MINE"], [], []]


def test_undo_keeps_the_users_lines_even_if_history_blames_the_agent(box, repo):
    """Earlier releases recorded a pop as the agent's change. Undo must keep lines that `diff` shows as the user's."""
    clone = Clone(box)
    clone.turn("git stash -q")
    clone.turn("git stash pop -q")
    with closing(Store(location.folder(box.env, f"{repo}/.git"))) as store:
        pop = store.entries()[0]
        as_recorded_then = replace(pop.entry, moved="", writer=Writer((clone.agent.name,)))
        store.put_entry(pop.worktree, pop.path, as_recorded_then, replaces=pop.id)
    refused = box.synapse("undo", "--last")
    assert (refused.code, "also by you" in refused.text, "MINE" in (repo / "long").read_text()) == (1, True, True)


LEFT = {
    "stash": ["git stash -q"],
    "under a later entry": ["git stash -q", "echo x >>src/a.py; git stash -q"],
    "autostash in a stopped rebase": ["git rebase -q --autostash main"],
    "autostash in a stopped merge": ["git merge -q --autostash main"],
    "bisect": ["git stash -q", "git bisect start feat feat~2"],
}


@pytest.mark.parametrize("name", LEFT)
def test_status_reports_user_work_left_in_the_stash_until_it_is_restored(box, repo, name):
    clone = Clone(box, upstream=put(30, "UPSTREAM2"))
    clone.agent.event("UserPromptSubmit", prompt="a chore")
    for command in LEFT[name]:
        clone.agent.run(command, yes=True, check=False)
    assert clone.needs("stashed") == []
    clone.agent.event("Stop")
    (item,) = clone.needs("stashed")
    assert item["text"] == f"{clone.agent.name} left your work in long in the stash"
    box.done("sh", "-ec", item["advice"].rpartition(": ")[2], cwd=box.home)
    assert (clone.needs("stashed"), clone.shown("you")) == ([], ["+MINE", "+NOTES"])


@pytest.mark.parametrize("seed", variants([*range(60)], short=[*range(3)]))
def test_random_turns_with_stashes_and_switches_contain_only_their_own_edits(box, repo, seed):
    chance, clone = random.Random(seed), Clone(box)
    free, written = chance.sample(range(36, 90, 4), 12), []
    for _ in range(3):
        commands, marks = [], []
        for _ in range(chance.randint(1, 3)):
            move = f"git switch -q {chance.choice(['main', 'feat'])}"
            steps = chance.choice(
                [
                    ["git stash -qu", move, "git stash pop -q"],
                    ["git stash -q", move, "git stash apply -q", "git stash drop -q"],
                    ["git rebase -q --autostash main"],
                    [],
                ]
            )
            if not steps or chance.random() < 0.5:
                line = free.pop()
                marks.append(f"AGENT{line}")
                steps.insert(chance.choice([0, len(steps)]), put(line, marks[-1]))
            for step in steps:
                if commands and chance.random() < 0.4:
                    commands[-1] += f"; {step}"
                else:
                    commands.append(step)
        clone.turn(*commands)
        written.append((marks, commands))
    assert clone.shown("you") == ["+MINE", "+NOTES"], written
    for number, (marks, _) in enumerate(written, 1):
        assert clone.in_turn(number) == sorted(f"+{mark}" for mark in marks), (number, written)
    for number in chance.sample([1, 2, 3], 3):
        expected = (repo / "long").read_text()
        for mark in written[number - 1][0]:
            expected = expected.replace(mark, mark.replace("AGENT", "line "))
        ended = box.synapse("undo", clone.agent.name, "--turn", str(number))
        assert (repo / "long").read_text() == expected, (number, written, ended.text)


@pytest.mark.parametrize(("write", "expected"), [(put(60, "AGENT"), "+AGENT"), ("rm long", "-line 60")])
def test_a_turn_keeps_changes_that_it_committed_on_another_branch(box, write, expected):
    """One call commits the changes and switches back, so that they are no longer in the working tree."""
    repo = Recorded(box, {"long": numbered(90)}, "-b", "main")
    repo.begin_turn("ana")
    repo.run("ana", f"git switch -qc fix; {write}")
    repo.run("ana", "git commit -qam fix; git switch -q main")
    assert expected in repo.synapse("diff", "--last").splitlines()


def test_popping_the_users_edit_across_a_merged_rename_leaves_the_turn_empty(box):
    repo = Recorded(box, {"long": numbered()}, "-b", "main")
    rename = "git mv long moved; GIT_COMMITTER_DATE='2020-01-01 12:00' git commit -qm move"
    repo.run("you", f"git switch -qc upstream; {rename}; git switch -q main")
    repo.edit("you", "long", "line 6\n", "MINE\n")
    repo.begin_turn("ana")
    repo.run("ana", "git stash -q; git merge -q upstream; git stash pop -q")
    assert "No changes in turn 1" in box.synapse("diff", "--last").text
    assert json.loads(repo.synapse("recover", "--json"))["lost"] == []


def test_a_hard_reset_shows_the_discarded_line_but_not_its_predecessor(box):
    """The user has replaced the line FEATURE. The reset goes to a commit without that line, so it never returns."""
    repo = Recorded(box, {"long": numbered()})
    repo.run("you", "echo FEATURE >>long; git commit -qam feature")
    repo.edit("you", "long", "FEATURE\n", "MINE\n")
    repo.begin_turn("ana")
    repo.run("ana", "git reset -q --hard HEAD~")
    assert MARK.findall(repo.synapse("diff", "--last")) == [("-", "MINE")]
