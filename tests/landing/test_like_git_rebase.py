"""`land --rebase` gives the same commits as `git rebase`, and loses nothing if it is killed.

The oracle is Git itself, which rebases a copy of the repository (the "twin"). The one intended difference is that
`land` keeps the changelog entries of both sides, so the twin uses the union merge driver for that file.

In a clean worktree, `land` rebases in place. A case with "edits" makes it use a temporary worktree instead.
"""

import random
import shutil

import pytest

from tests.faults.scale import times

# The twin runs without our hooks. Its Git keeps both sides of the changelog, in the order that `land` promises.
TWIN = """
cp -R {root} ../twin; cd ../twin; git config core.hooksPath /dev/null
rm -rf .git/worktrees .git/synapse
echo 'NEWS merge=union' >.git/info/attributes
git checkout -q {start}
"""
RESOLVE = "sed '/^[<=>]\\{7\\}/d' n >new; mv new n; git add n"
# A wrapper for `git`. It sends $SIGNAL to `land` when `land` starts a Git command that contains $WORDS.
GIT = """#!/bin/sh
case "$*" in *"$WORDS"*) [ -z "$LAND" ] || kill -"$SIGNAL" "$LAND" ;; esac
unset LAND
exec {git} "$@"
"""
KILLED_AT = ("worktree add", "rebase --quiet", "read-tree -m -u", "update-ref -m", "rebase --continue", "ls-files -z")


def commits(dice, count, lines, entries=0.6):
    """Make a script for commits that add a file or change one of ``lines``, and may add a changelog entry."""
    script = ["true"]
    for _ in range(count):
        word = f"w{dice.getrandbits(32)}"
        if dice.random() < 0.3:
            script.append(f"echo {word} >{word}")
        else:
            script.append(f"sed '{dice.choice(lines)}s/.*/{word}/' n >new; mv new n")
        if dice.random() < entries:
            script.append(f"echo '- {word}' >>NEWS")
        script.append(f"git add -A; git commit -qm {word}")
    return "; ".join(script)


def make_history(project, dice, case):
    """Create the worktree ``work`` and move its base. Return the arguments of the equivalent `git rebase`."""
    own_lines = (5, 10) if "conflicts" in case else (20, 25)
    project.commit("seq 40 >n; echo '- old' >NEWS")
    # A reset may remove these commits. An entry that is removed beside a new one is a conflict, as it is for Git.
    project.sh(f"git clone -q . ../up; cd ../up; {commits(dice, 2, (30,), entries=0)}")
    project.sh("git remote add origin ../up; git pull -q --ff-only origin main")
    start = "--detach" if "detached" in case else "-b work"
    project.sh(f"git worktree add -q {start} ../work origin/main; cd ../work; {commits(dice, 4, own_lines)}")
    if "pushed" in case:
        project.sh(f"cd ../work; git push -q origin work; {commits(dice, dice.randrange(2), own_lines)}")
    if "squashed" in case:
        squashed = project.sh("git rev-parse HEAD", project.root.parent / "work")
        project.sh("cd ../up; git fetch -q ../repo work; git merge -q --squash FETCH_HEAD; git commit -qm squashed")
        project.sh(f"cd ../work; {commits(dice, 2, own_lines)}")
    if "crash" in case:  # both sides change the file, so Git calls its merge driver
        project.sh("cd ../work; echo last >>n; git commit -qam last")
        project.sh("cd ../up; sed 1d n >new; mv new n; git commit -qam first")
    if "reset" in case:
        project.sh("git -C ../up reset -q --hard HEAD^")
    if "picked" in case:
        project.sh("cd ../work; echo 1 >picked; git add picked; git commit -qm pick")
        project.sh("cd ../up; for n in 1 2; do echo $n >picked; git add picked; git commit -qm $n; done")
    project.sh(f"(cd ../up; {commits(dice, 3, (5, 10))}); git fetch -q")
    if "local" in case:
        project.sh("git reset -q --hard origin/main")
        return ["main"]
    if "squashed" in case:
        return ["--onto", "origin/main", squashed]
    return ["origin/main"] if "detached" in case else ["--fork-point", "origin/main"]


def rebase_with_git(project, work, arguments):
    """Rebase a copy of the repository, and resolve its conflicts. Return its root, and the number of stops."""
    twin = project.root.parent / "twin"
    start = project.sh("git symbolic-ref -q --short HEAD || git rev-parse HEAD", work)
    project.sh(TWIN.format(root=project.root, start=start))
    ended, stops = project.box.git("rebase", *arguments, cwd=twin), 0
    while ended.code:
        assert "CONFLICT" in ended.text
        project.sh(RESOLVE, twin)
        ended, stops = project.box.git("-c", "core.editor=true", "rebase", "--continue", cwd=twin), stops + 1
    return twin, stops


def result(project, root, base):
    """Return the branch's name, each commit's subject, author and tree, and the base commit."""
    return project.sh(f"git branch --show-current; git log --format='%s %an %T' {base}..; git log -1 {base}", root)


def interrupt(project, dice, work, base, folder):
    """Run `land --rebase`, and send it SIGKILL or SIGINT if it reaches a randomly chosen Git command."""
    project.box.write("git", GIT.format(git=shutil.which("git")), cwd=folder).chmod(0o755)
    env = {"WORDS": dice.choice(KILLED_AT), "SIGNAL": dice.choice(("KILL", "INT"))}
    env["PATH"] = f"{folder}:{project.box.env['PATH']}"
    ended = project.box.run("sh", "-c", f"LAND=$$ exec synapse-git land --rebase {base}", cwd=work, env=env)
    assert "Traceback" not in ended.text


def crash_git(project, work):
    """Kill Git in the middle of a pick. `land` must not continue that rebase, and its advice must work."""
    before = project.at("work")
    project.sh("echo 'n merge=crash' >.git/info/attributes")
    project.sh("git config merge.crash.driver 'rm %O %A %B; kill -KILL $PPID'")
    assert project.outcome("--rebase", "origin/main", cwd=work)["status"] == "failed"
    project.sh("rm -f .git/info/attributes .git/worktrees/work/index.lock; git config --remove-section merge.crash")
    if (project.root / ".git/worktrees/work/rebase-merge").exists():
        advice = project.outcome("--rebase", "origin/main", cwd=work)["fix"]
        assert "--continue" not in advice
        project.sh(advice.partition("start over: ")[2].partition(" && ")[0], work)
    assert project.at("work") == before


@pytest.mark.parametrize("seed", range(times(1, 10)))
@pytest.mark.parametrize(
    "case",
    [
        pytest.param("conflicts kills", marks=pytest.mark.quick),
        pytest.param("reset edits kills", marks=pytest.mark.quick),
        "conflicts reset",
        "conflicts detached local",
        "detached edits kills",
        "picked local edits",
        "pushed conflicts kills",
        "pushed edits kills",
        "squashed kills",
        "squashed edits",
        "pushed squashed conflicts",
        "crash",
        "crash conflicts pushed",
    ],
)
def test_land_gives_the_commits_of_git_rebase(project, tmp_path, case, seed):
    dice = random.Random(f"{case} {seed}")
    work = project.root.parent / "work"
    arguments = make_history(project, dice, case)
    base = "main" if "local" in case else "origin/main"
    twin, expected_stops = rebase_with_git(project, work, arguments)
    if "edits" in case:
        project.sh("echo edit >>n; echo new >untracked; echo staged >staged; git add staged", work)
    uncommitted = "git status --porcelain; git diff -U0 | grep '^[-+]' || true"
    before = project.sh(uncommitted, work)

    if "crash" in case:
        crash_git(project, work)

    stops = 0
    while True:
        if "kills" in case:
            interrupt(project, dice, work, base, tmp_path)
        outcome = project.outcome("--rebase", base, cwd=work)
        if outcome["status"] != "failed":
            break
        stops += 1
        assert (outcome["reason"], outcome["paths"]) == ("conflict", ["n"]), outcome
        assert stops <= expected_stops, outcome
        project.sh(RESOLVE, work)

    assert stops == expected_stops
    assert result(project, work, base) == result(project, twin, base)
    assert project.sh(uncommitted, work) == before
    assert project.sh("git stash list") == ""
    if "pushed" in case and "squashed" not in case:
        project.sh("git push -q --force-with-lease --force-if-includes origin work", work)
        assert project.sh("git -C ../up rev-parse work") == project.at("work")
