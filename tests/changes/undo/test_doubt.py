"""Test doubtful changes, which may be either the user's or an agent's.

A change is doubtful if it appears while an agent runs a program that is not meant to write that file. For example, the
user saves a file during the agent's `go build`. Such a change is never removed without the user's approval.
"""

import os
import pty
import re
import subprocess

import pytest

from tests.changes.turns.clone import Clone
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.box import PROGRAMS
from tests.support.waiting import until_files_are_newer

SAVE = "echo MINE >>docs/guide.md"


@pytest.fixture
def clone(box, repo):
    box.done("synapse-git", "agents", "install", "claude", "--user")
    clone = Clone(box, route=OwnProcess)
    clone.sh("git checkout -q long")
    return clone


def play(clone, command="go build ./...", save=SAVE):
    """Play a turn in which the agent edits `long` and then runs ``command``. Meanwhile the user runs ``save``.

    The agent's command is only reported to the hooks, and does not really run.
    """
    agent = clone.agent
    agent.event("UserPromptSubmit", prompt="fix it")
    agent.edit("long", "line 60", "AGENT = compute(1)")
    call = agent.begin("Bash", {"command": command})
    until_files_are_newer(clone.box)
    clone.sh(save)
    agent.end(call)
    agent.event("Stop")


def read(clone, path):
    return (clone.root / path).read_text()


@pytest.mark.parametrize("choice", [["--last"], ["claude-1"], ["--last", "--force", "--", "long", "notes", "docs"]])
@pytest.mark.parametrize("path", ["docs/guide.md", "long", "notes"])
def test_undo_keeps_a_doubtful_change_and_prints_how_to_remove_it(box, clone, path, choice):
    before = read(clone, path)
    play(clone, save=f"echo MINE >>{path}")
    said = box.done("synapse-git", "undo", *choice)
    assert f"{path}: it changed while `go build` ran, and may be your edit" in said
    assert read(clone, path) == f"{before}MINE\n" and "AGENT" not in read(clone, "long")
    clone.sh(re.search(r"synapse-git undo .*", said)[0])
    assert read(clone, path) == before


@pytest.mark.parametrize(
    "command", ["git pull", "git commit -m fix long", "git switch -c x && make", "./gradlew build", "cc docs/guide.md"]
)
def test_changes_during_git_commands_and_wrapper_scripts_are_doubtful(box, clone, command):
    box.write("gradlew", "#!/bin/sh\necho building >build/log.txt\n")
    play(clone, command)
    left = box.synapse("undo", "--last", "--json").json()["left"]
    assert [(place["path"], place["why"]) for place in left] == [("docs/guide.md", "doubtful")]
    assert "MINE" in read(clone, "docs/guide.md")


@pytest.mark.parametrize(
    ("command", "path"), [("go generate ./...", "docs/guide.md"), ("go build", "go.sum"), ("go build", "binary")]
)
def test_a_programs_expected_output_is_undone(box, clone, command, path):
    clone.sh("echo sums >go.sum; git add go.sum; git commit -qm sums")
    play(clone, command, f"echo output >>{path}")
    box.done("synapse-git", "undo", "--last")
    assert clone.sh("git status -s") == "?? notes\n"


@pytest.mark.parametrize("choice", [["--last"], ["claude-1"], ["--last", "--force"]])
def test_a_file_created_during_tests_stays_out_of_undo(box, clone, choice):
    play(clone, "pytest -q", "echo MINE >plans.md; echo lines >.coverage")
    assert "plans.md: it changed while `pytest` ran" in box.done("synapse-git", "undo", *choice)
    assert clone.sh("git status -s") == "?? notes\n?? plans.md\n"


def test_a_file_created_during_tests_stays_out_of_the_commit(clone):
    play(clone, "npm test", "echo MINE >plans.md; echo cart >cart.snap")
    assert "Left out: changes in plans.md" in clone.agent.run("synapse-git commit -m fix").result.text
    assert clone.sh("git show --format= --name-only").split() == ["cart.snap", "long"]


def test_the_agent_removes_its_tests_report_without_approval(clone):
    play(clone, "pytest --junitxml=run.xml", "echo passed >run.xml; echo lines >.coverage")
    clone.agent.run("rm run.xml .coverage")
    assert clone.sh("git status -s") == " M long\n?? notes\n"


@pytest.mark.parametrize("command", ["go build", "npm test"])
def test_a_file_the_user_renames_during_the_command_is_not_deleted(box, clone, command):
    before = read(clone, "docs/guide.md")
    play(clone, command, "mv docs/guide.md docs/moved.md")
    box.done("synapse-git", "undo", "--last")
    assert read(clone, "docs/moved.md") == before


@pytest.mark.parametrize("choice", ["--last", "claude-1"])
def test_a_doubtful_correction_of_the_agents_line_stops_the_undo(box, clone, choice):
    play(clone, save="perl -pi -e 's/compute.1/compute(2/' long")
    assert box.synapse("undo", choice).code == 1 and "compute(2)" in read(clone, "long")


@pytest.mark.parametrize(("choice", "elsewhere"), [("--last", SAVE), ("claude-1", "true")])
def test_a_refusal_offers_to_undo_only_the_blocking_doubtful_change(box, clone, choice, elsewhere):
    play(clone, save=f"perl -pi -e 's/compute.1/compute(2/' long; {elsewhere}")
    guide = read(clone, "docs/guide.md")
    clone.sh(re.search(r"synapse-git undo .*--with-doubtful.*", box.synapse("undo", choice).text)[0])
    assert clone.sh("git diff long") == "" and read(clone, "docs/guide.md") == guide


def test_a_save_is_kept_although_the_same_call_edits_that_file(box, clone):
    edit = "perl -pi -e 's/^line 30$|FEATURE/AGENT2/' long"
    play(clone, f"{edit} && go build", f"{edit}; echo MINE >>long")
    box.done("synapse-git", "undo", "--last")
    assert clone.shown() == ["+MINE", "+NOTES"]


def test_a_turn_lists_a_doubtful_file_but_omits_it_from_the_diff(box, clone):
    play(clone)
    assert clone.in_turn() == ["+AGENT"] and "may be your edit: docs/guide.md" in box.synapse("diff", "--last").err
    (turn,) = box.synapse("turns", "--json").json()["turns"]
    assert [file["path"] for file in turn["doubtful"]] == ["docs/guide.md"]


@pytest.mark.parametrize(
    "command",
    [
        "git checkout -- docs/guide.md",
        "synapse-git undo claude-1 -- docs/guide.md",
        "synapse-git undo claude-1 --with-doubtful",
        "synapse-git undo 'claude-1 or you'",
        "synapse-git adopt 'claude-1 or you' && synapse-git undo claude-1 -- docs/guide.md",
    ],
)
def test_the_agent_cannot_discard_a_doubtful_change_without_approval(clone, command):
    play(clone)
    clone.agent.run(command, check=False)
    assert "MINE" in read(clone, "docs/guide.md")


def test_a_script_that_discards_a_doubtful_change_causes_a_loss(clone):
    play(clone)
    assert "work of the user: docs/guide.md" in clone.agent.run_script("git checkout -q docs").told
    assert len(clone.needs("loss")) == 1


def test_the_user_may_discard_or_adopt_a_doubtful_change(box, clone):
    play(clone, save=f"{SAVE}; echo NOTES >>src/a.py")
    clone.sh("git checkout -q src/a.py")
    box.done("synapse-git", "adopt", "claude-1 or you")
    assert (clone.shown("you"), clone.needs("loss")) == (["+MINE", "+NOTES"], [])
    assert box.synapse("undo", "--last", "--json").json()["left"] == []


def test_the_users_commit_explains_why_it_omits_a_doubtful_change(box, clone):
    play(clone)
    refused = box.synapse("commit", "-m", "guide", "--", "docs")
    assert refused.code == 1 and "is known to be by you" in refused.text
    assert "Left out: changes in docs/guide.md" in refused.text


def test_an_agent_commits_a_doubtful_change_only_by_naming_its_file(clone):
    play(clone)
    assert "Left out: changes in docs/guide.md" in clone.agent.run("synapse-git commit -m fix").result.text
    clone.agent.run("synapse-git commit -m guide -- docs/guide.md")
    assert clone.sh("git show --format= --name-only") == "docs/guide.md\n"


@pytest.mark.parametrize("options", ["", "--turn 1"])
def test_commit_includes_and_reports_only_doubtful_changes_to_the_agents_lines(clone, options):
    play(clone, save=f"perl -pi -e 's/compute.1/compute(2/' long; echo MINE >>long; {SAVE}")
    said = clone.agent.run(f"synapse-git commit -m fix {options}").result.text
    assert "may be the user's: long" in said and "correction" not in said
    assert "compute(2)" in clone.sh("git show") and "MINE" not in clone.sh("git show")


def test_git_commit_all_includes_a_doubtful_change_and_reports_it(clone):
    play(clone)
    assert "docs/guide.md that may be the user's edits" in clone.agent.run("git commit -qam fix").result.text


@pytest.mark.parametrize(("answer", "stays"), [(b"k\n", True), (b"y\n", False)])
def test_undo_in_a_terminal_asks_about_a_doubtful_change(box, clone, answer, stays):
    play(clone)
    outer, inner = pty.openpty()
    words = [PROGRAMS / "synapse-git", "undo", "--last"]
    with subprocess.Popen(words, stdin=inner, stdout=inner, stderr=inner, cwd=box.cwd, env=box.env) as undo:
        os.close(inner)
        shown = b""
        while b"/N]" not in shown:
            shown += os.read(outer, 1000)
        os.write(outer, answer)
    os.close(outer)
    assert b"docs/guide.md" in shown
    assert (undo.returncode, "MINE" in read(clone, "docs/guide.md")) == (0, stays)


@pytest.mark.parametrize(
    "first", ["git commit -m docs docs", "git checkout -- long", "synapse-git undo --dry-run --last"]
)
def test_a_command_before_the_build_does_not_make_the_save_the_agents(box, clone, first):
    play(clone, f"{first}; go build", "echo MINE >>long")
    box.done("synapse-git", "undo", "--last")
    assert clone.shown() == ["+MINE", "+NOTES"]


def test_a_doubtful_change_given_to_the_agent_is_undone_with_its_turn(box, clone):
    play(clone)
    box.done("synapse-git", "adopt", "claude-1 or you", "--to", "claude-1")
    box.done("synapse-git", "undo", "--last")
    assert clone.shown() == ["+NOTES"]


def test_dropping_a_commit_with_a_doubtful_change_needs_approval(clone):
    play(clone)
    clone.agent.run("git commit -qam wip")
    clone.agent.run("git reset --hard HEAD~1", check=False)
    assert "MINE" in read(clone, "docs/guide.md")


def test_a_save_while_a_dev_server_runs_is_kept(box, clone):
    box.write("bin/serve", "#!/bin/sh\nsleep 8\n", cwd=box.home).chmod(0o755)
    clone.turn(f"{box.home}/bin/serve >/dev/null 2>&1 &", "echo AGENT >>long")
    clone.sh(SAVE)
    box.done("synapse-git", "undo", "--last")
    assert clone.shown() == ["+MINE", "+NOTES"]


@pytest.mark.parametrize(("command", "writer"), [("go build ./...", "claude-1 or you"), ("pytest", "you")])
def test_a_save_in_a_renamed_file_is_attributed_as_before_the_rename(box, clone, command, writer):
    clone.agent.event("UserPromptSubmit", prompt="move it")
    clone.agent.run("git mv docs/guide.md docs/moved.md")
    clone.agent.event("Stop")
    play(clone, command, save="echo MINE >>docs/moved.md")
    rows = box.synapse("diff", "--json").json()["writers"]
    assert [row["writer"] for row in rows if "+MINE" in row["patch"]] == [writer]


def test_a_correction_during_another_agents_build_is_not_reversed(box, clone):
    clone.sh("git config synapse.watch.onConflict restore")
    owner = SimulatedAgent(box, clone.root, "other")
    owner.write("new.py", "kept = 1\nalso = 2\nprint(debug)\n")
    call = clone.agent.begin("Bash", {"command": "go build ./..."})
    until_files_are_newer(box)
    clone.sh("perl -ni -e 'print unless /debug/' new.py")
    clone.agent.end(call)
    assert "ask first" in clone.agent.heard() and "ask first" in owner.heard_by_next_call()
    assert "debug" not in read(clone, "new.py")


@pytest.mark.parametrize(("step", "path"), [("git mv long moved", "moved"), ("chmod +x long", "long")])
def test_a_save_during_tests_after_a_move_or_chmod_is_kept(box, repo, step, path):
    clone = Clone(box)
    before = read(clone, "long")
    clone.agent.event("UserPromptSubmit", prompt="fix it")
    call = clone.agent.begin("Bash", {"command": f"{step} && pytest"})
    clone.agent.shell(f"{step} && synapse-git diff")
    until_files_are_newer(box)
    clone.sh(f"echo saved by hand >>{path}")
    clone.agent.end(call)
    clone.agent.event("Stop")
    assert "may be your edit" in box.done("synapse-git", "undo", "--last")
    assert read(clone, "long") == f"{before}saved by hand\n"


def test_a_move_that_the_call_repeats_is_the_agents_each_time(box, repo):
    clone = Clone(box)
    before = read(clone, "long")
    clone.slow_turn("sed 1d long >next && mv next long", "sed 1d long >next && mv next long")
    box.done("synapse-git", "undo", "--last")
    assert read(clone, "long") == before
