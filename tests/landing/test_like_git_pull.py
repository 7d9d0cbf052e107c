"""In a clean checkout, `land UPSTREAM` gives the same result as `git pull`, except where the manual says otherwise.

Each case builds a random history, runs the real `git pull` in a twin of the repository, and compares the two.
"""

import itertools
import random

import pytest

from tests.faults.scale import times, variants

REMOTES = ("ahead", "diverged", "rewritten", "rewound")
REBASE = ("unset", "false", "true", "merges")
FAST_FORWARD = ("unset", "true", "false", "only")
CASES = ["-".join(case) for case in itertools.product(REMOTES, REBASE, FAST_FORWARD)]
SHORT = [
    "ahead-false-false",
    "diverged-unset-unset",
    "diverged-true-only",
    "rewritten-true-unset",
    "rewritten-false-true",
    "rewound-merges-unset",
]


def commits(dice, count):
    """Make a script for commits that add a file or change a line. Now and then, two such scripts conflict."""
    script = ["true"]
    for _ in range(count):
        word = f"w{dice.getrandbits(32)}"
        if dice.random() < 0.3:
            script.append(f"echo {word} >{word}")
        else:
            script.append(f"sed '{dice.randrange(1, 40, 3)}s/.*/{word}/' n >new; mv new n")
        script.append(f"git add -A; git commit -qm {word}")
    return "; ".join(script)


def make_history(project, dice, remote):
    project.commit("seq 40 >n")
    project.sh(f"git clone -q . ../up; cd ../up; {commits(dice, 2)}")
    project.sh("git remote add origin ../up; git pull -q --ff-only origin main; git branch -qu origin/main")
    if remote != "ahead":
        project.sh(commits(dice, dice.randint(1 if remote == "diverged" else 0, 2)))
        if dice.random() < 0.25:
            project.sh(f"git switch -qc side; {commits(dice, 1)}; git switch -q main; git merge --no-ff -m side side")
    if remote in ("rewritten", "rewound"):
        project.sh(f"git -C ../up reset -q --hard HEAD~{dice.randint(1, 2)}")
    if remote != "rewound":
        project.sh(f"cd ../up; {commits(dice, dice.randint(1, 2))}")


def result(project, root):
    """The tree, and the commits that a push would publish."""
    return project.sh("git rev-parse HEAD^{tree}; git log --no-merges --format=%s origin/main.. | sort", root)


@pytest.mark.parametrize("seed", range(times(1, 3)))
@pytest.mark.parametrize("case", variants(CASES, short=SHORT))
def test_land_gives_the_tree_of_git_pull(project, case, seed):
    remote, rebase, fast_forward = case.split("-")
    make_history(project, random.Random(f"{case} {seed}"), remote)
    for key, value in (("pull.rebase", rebase), ("pull.ff", fast_forward)):
        if value != "unset":
            project.sh(f"git config {key} {value}")
    before, twin = project.at("main"), project.root.parent / "twin"
    project.sh("mkdir ../twin; tar -cf - --exclude='synapse*' . | tar -xf - -C ../twin; git -C ../twin status")
    # A documented difference: without any setting, land merges, whereas Git asks the user to choose.
    choice = ["--no-rebase"] if rebase == fast_forward == "unset" else []
    pulled = project.box.run("git", "-c", "core.hooksPath=/dev/null", "pull", "--no-edit", *choice, cwd=twin)

    project.sh("git fetch -q")
    outcome = project.outcome("origin/main")
    assert project.sh("git status --porcelain") == ""
    if outcome["status"] == "failed":
        # A documented difference: land does not rebase merge commits.
        keeps_merges = rebase == "merges" and project.sh("git rev-list --merges main")
        assert pulled.code or keeps_merges, outcome
        assert project.at("main") == before
    else:
        assert pulled.code == 0, pulled.text
        assert result(project, project.root) == result(project, twin)
