"""Landing on a branch whose checkout has uncommitted changes in the same files.

The tests cover what is merged, what is refused, and what remains after a failure or a kill.
"""

import sys

import pytest

from synapse_git.history.lines import landed_lines
from synapse_git.landing.stages import work_merges
from synapse_git.repo import checkout
from tests.faults.scale import variants
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import until

MERGED = ["landed", *"2345", "mine", *"789"]
# Runs `land one`, and a shell command just after the first call of one function.
INTERRUPTED = """
import contextlib, os, pkgutil, sys
from synapse_git.__main__ import main
from synapse_git.base import watchdog
owner, name, command, watched = pkgutil.resolve_name("synapse_git." + sys.argv[1]), *sys.argv[2:]
real = getattr(owner, name)
def interrupted(*arguments):
    setattr(owner, name, real)
    result = real(*arguments)
    os.system(command)
    return result
setattr(owner, name, interrupted)
if not watched:
    watchdog.if_killed = lambda *_, **__: contextlib.nullcontext()
sys.argv[1:] = ["land", "one"]
sys.exit(main())
"""
# Kills the landing that has started it, with its Git.
KILL_TREE = """
import contextlib, psutil
me = psutil.Process()
for process in [*me.parent().children(recursive=True), me.parent()]:
    if process != me:
        with contextlib.suppress(psutil.NoSuchProcess):
            process.kill()
"""
STEPS = {
    "prepared": ("landing.destinations.head_update:HeadUpdate", "prepare"),
    "journal": ("history.storage.landing_journal", "begin"),
    "draft": ("base.file_system", "exchange"),
    "replaced": ("history.storage.replacing:Replacer", "replace"),
    "index": ("changes.plumbing.index:Index", "install"),
    "moved": ("landing.destinations.head_update:HeadUpdate", "commit"),
    "finished": ("history.storage.landing_journal", "finish"),
}


@pytest.fixture(scope="module", autouse=True)
def _hooks(account):
    account.done("synapse-git", "agents", "install", "claude", "--user")


@pytest.fixture
def agent(project):
    """An agent that has edited the middle of a file whose first line the branch `one` changes."""
    project.commit("seq 9 >n; echo old >clean; echo old >gone; echo old >place")
    project.branch(
        "one", "(echo landed; seq 2 9) >n; echo new >clean; echo new >added; rm gone place; mkdir place; echo >place/x"
    )
    started = SimulatedAgent.started(project.box, project.root, route=OwnProcess)
    started.event("UserPromptSubmit", prompt="edit the list")
    started.edit("n", "6\n", "mine\n")
    yield started
    started.exit()


def land_with(project, step, command, watched=""):
    """Run `land one`, and run ``command`` right after ``step``. The watchdog runs only if ``watched`` is set."""
    return project.box.run(sys.executable, "-c", INTERRUPTED, *STEPS[step], command, watched, cwd=project.root)


def lines(project):
    return (project.root / "n").read_text().split()


def changes_by_writer(project):
    found = {}
    for line in project.sh("synapse-git diff").splitlines():
        if line.startswith("# "):
            changes = found.setdefault(line[2:].partition(":")[0], [])
        elif line.startswith(("+", "-")) and not line.startswith(("+++", "---")):
            changes.append(line)
    return found


def test_uncommitted_lines_keep_their_writer_after_a_landing(project, agent):
    """The agent is notified of the landing, and its lines can still be undone."""
    project.sh("synapse-git install --strict")
    project.sh("printf '#!/bin/sh\\ntouch ../merged' >.git/hooks/post-merge; chmod +x .git/hooks/post-merge")
    assert project.outcome("one")["status"] == "landed"
    assert (lines(project), project.status()) == (MERGED, "## main\n M n")
    assert (project.root.parent / "merged").exists()
    assert "Read n again" in agent.run("true").told
    assert changes_by_writer(project) == {agent.name: ["-6", "+mine"]}
    agent.event("Stop")
    project.sh(f"synapse-git undo {agent.name}")
    assert project.status() == "## main"


@pytest.mark.parametrize("step", variants([*STEPS], short=["index"]))
def test_after_a_crash_the_next_command_finishes_or_rolls_back_the_landing(project, agent, step):
    assert land_with(project, step, "kill -9 $PPID").code == -9
    assert "mine" in lines(project)
    agent.run("true")
    assert changes_by_writer(project) == {agent.name: ["-6", "+mine"]}
    assert project.status() == "## main\n M n"
    assert project.land("one").code == 0
    assert (lines(project), project.status()) == (MERGED, "## main\n M n")


@pytest.mark.parametrize(("watched", "next_command"), [("", "synapse-git status"), ("yes", "true")])
def test_the_branch_is_unlocked_if_git_was_killed_too(project, agent, watched, next_command):
    killer = project.root.parent / "kill_tree.py"
    killer.write_text(KILL_TREE)
    assert land_with(project, "prepared", f"exec {sys.executable} {killer}", watched).code == -9
    assert watched or (project.root / ".git/refs/heads/main.lock").exists()
    until(lambda: not project.sh(f"{next_command} >&2; ls .git .git/refs/heads | grep '[.]lock$' || true"))
    agent.run("git commit -qam mine")


def test_the_watchdog_rolls_back_a_killed_landing_and_keeps_a_later_save(project, agent):
    land_with(project, "replaced", "echo saved >>n; kill -9 $PPID", watched="yes")
    until(lambda: not (project.root / ".git/synapse/beneath/journal").exists())
    assert changes_by_writer(project) == {agent.name: ["-6", "+mine"], "you": ["+saved"]}
    assert "took" not in project.sh("synapse-git status")


@pytest.mark.parametrize("step", variants(["prepared", "journal", "index"], short=["journal"]))
def test_a_save_during_the_landing_belongs_to_the_user(project, agent, step):
    ended = land_with(project, step, "echo saved >>n")
    assert ended.code == 0, ended.text
    assert lines(project) == [*MERGED, "saved"]
    assert changes_by_writer(project) == {agent.name: ["-6", "+mine"], "you": ["+saved"]}


def test_a_stale_write_is_reported_until_the_advised_command_has_fixed_it(project, agent):
    stale = (project.root / "n").read_text()
    project.land("one")
    told = agent.write("n", stale + "more\n").told
    project.sh(told.partition("Bring them back: ")[2].splitlines()[0])
    assert changes_by_writer(project) == {agent.name: ["-6", "+mine", "+more"]}
    assert "had landed" not in project.sh("synapse-git status")
    (project.root / "n").write_text(stale + "more\nsaved\n")
    assert "A save took out the lines that had landed in n" in agent.run("true").told
    assert "you took out the lines that had landed in n" in project.sh("synapse-git status")
    by_agent, by_person = (line for line in project.sh("synapse-git log").splitlines() if "had landed" in line)
    assert f"{agent.name} took out" in by_agent and "They are back" in by_agent
    assert "you took out" in by_person and "synapse-git recover" in by_person
    way_back = project.sh("synapse-git recover").partition("Bring them back: ")[2].splitlines()[0]
    assert way_back in project.box.synapse("recover", "n", cwd=project.root).text
    project.sh("git checkout -q n")
    assert project.box.synapse("recover", "--json", cwd=project.root).json()["stale_writes"] == []


@pytest.mark.parametrize(
    ("written", "is_revert"),
    [
        (b"first\nlast\nmore\n", True),
        (b"first\r\nlast", True),
        (b"first\nlimit = compute(20)\nlast\n", False),
        (b"first\r\nlimit = compute(10)\r\nlast\r\n", False),
    ],
)
def test_editing_a_landed_line_is_no_revert(written, is_revert):
    after = b"first\nlimit = compute(10)\nlast\n"
    assert landed_lines.between(b"first\nlast\n", after).are_reverted(after, written) == is_revert


def test_line_ends_a_bom_and_both_changelog_entries_are_kept(project):
    project.commit(
        r"echo 'auto text eol=crlf' >.gitattributes; printf '\357\273\277a\r\nb\r\nc\r\nd' | tee auto >raw;"
        r"printf -- '- old\r\n' >NEWS"
    )
    project.branch("one", r"printf '\357\273\277A\r\nb\r\nc\r\nd' | tee auto >raw; printf -- '- one\r\n' >>NEWS")
    project.sh(r"printf D | tee -a auto >>raw; printf -- '- mine\r\n' >>NEWS")
    assert project.outcome("one")["status"] == "landed"
    for name in ("auto", "raw"):
        assert (project.root / name).read_bytes() == b"\xef\xbb\xbfA\r\nb\r\nc\r\ndD"
    assert (project.root / "NEWS").read_bytes() == b"- old\r\n- one\r\n- mine\r\n"


def test_only_plainly_edited_text_is_merged(project):
    refused = {"staged", "renamed", "deleted", "exclusive", "filtered", "binary", "marked", "link", "clash"}
    names = " ".join([*refused, "plain"])
    project.commit(f"seq 9 | tee {names}; printf 'filtered filter=x\\nmarked binary\\n' >.gitattributes")
    project.branch("one", f"seq 0 9 | tee {names} untracked ignored")
    project.sh(
        f"echo mine | tee -a {names} untracked ignored; echo ignored >.git/info/exclude; git add staged;"
        r"git mv renamed other; rm deleted link; ln -s plain link; printf '\0' >>binary; echo mine >clash;"
        "git config synapse.guard.share '!exclusive'"
    )
    here = checkout.find(str(project.root), project.box.env)
    found = work_merges.foreseen_obstacles(here, project.at("main"), project.at("one"))
    assert found.keys() == refused | {"untracked", "ignored"}


def test_no_approval_is_requested_for_a_landing_that_must_fail(project, agent):
    project.branch("clash", "seq 5 >n")
    project.branch("rival", "echo rival >src/a.py")
    project.sh("echo main >src/a.py; git commit -qm main src/a.py")
    assert agent.dry_run("synapse-git land one").question
    project.sh("synapse-git claim clean --agent ana")
    failed = agent.run("synapse-git land clash rival one", check=False)
    assert not failed.question
    assert failed.result.text.count("did not land") == 3, failed.text


def test_all_and_pr_ask_only_if_some_branch_can_land(project, remote, agent):
    project.branch("rival", "echo rival >src/a.py")
    project.sh("git worktree add -q ../unused; echo unfinished >>../one/n")
    project.sh("echo main >src/a.py; git commit -qm main src/a.py; git push -q")
    for options in ("--all", "--pr one rival"):
        failed = agent.run(f"synapse-git land {options}", check=False)
        assert not failed.question
        assert "it conflicts with" in failed.result.text and "has uncommitted work" in failed.result.text
    for options in ("--all --pr", "mistyped", ""):
        assert not agent.dry_run(f"synapse-git land {options}").question
    project.sh("git -C ../one checkout -q n")
    for options in ("--all", "--pr one rival", "--all --pr"):
        assert agent.dry_run(f"synapse-git land {options}").question
    remote.colleague("git revert --no-edit HEAD")
    assert "needs the user's yes" in agent.run("synapse-git land --pr rival", check=False).result.text
    assert remote.branches().keys() == {"main"}


def test_tidy_keeps_a_worktree_only_for_the_turn_in_which_a_session_visits_it(project, agent):
    visited = project.branch("visited")
    agent.write(str(visited / "visited.txt"))
    agent.run("git -C ../visited commit -qam more")
    project.sh("git merge -q visited")
    assert "is in its worktree" in project.sh("synapse-git tidy")
    agent.event("Stop")
    agent.event("UserPromptSubmit", prompt="something else")
    project.sh("synapse-git tidy")
    assert not visited.exists()


def test_a_patch_that_adds_a_stale_copy_over_the_file_is_reported(project, agent):
    project.sh("synapse-git agents install codex --user")
    stale = (project.root / "n").read_text()
    project.land("one")
    added = "".join(f"+{line}\n" for line in stale.splitlines())
    patch = f"*** Begin Patch\n*** Add File: n\n{added}*** End Patch\n"
    codex = SimulatedAgent.started(project.box, project.root, program="codex")
    written = codex.call("apply_patch", {"command": patch}, lambda: (project.root / "n").write_text(stale))
    assert "Your write took out the lines that had landed in n" in written.told
