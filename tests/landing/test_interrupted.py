"""A landing is interrupted as a Git command or a test run begins: by Ctrl-C, or by killing `land` or the hub."""

import re
import shutil

import pytest

from synapse_git.base import processes
from tests.faults.scale import LONG, long_only

# Stands in for `git`. At the step with the number $STEP it runs $FAULT.
GIT = """#!/bin/sh
if [ -n "$LAND" ]; then
    printf '%s\\n' "$*" >>"$STEPS"
    [ "$STEP" -gt 0 ] && [ "$(wc -l <"$STEPS")" -ge "$STEP" ] && mkdir "$STEPS$STEP" 2>/dev/null && eval "$FAULT"
fi
unset LAND
exec {git} "$@"
"""
TESTS = 'echo run >left.xml; git version; [ -z "$FAIL" ] || [ ! -e "$FAIL" ]'
FAULTS = {"kill": 'kill -9 "$LAND"', "ctrl-c": 'kill -INT "$LAND"', "hub": 'kill -9 "$HUB"'}
# The short form tries the steps that change something.
CHANGING = re.compile(r" rebase --quiet| merge --quiet|^version| checkout --quiet| reset --quiet")


@pytest.mark.parametrize(
    ("fault", "passing"),
    [
        ("kill", True),
        ("ctrl-c", False),
        *(
            pytest.param(*case, marks=long_only)
            for case in [("hub", True), ("kill", False), ("ctrl-c", True), ("hub", False)]
        ),
    ],
)
def test_an_interrupted_landing_loses_no_work_and_can_be_repeated(project, tmp_path, fault, passing):
    """After the interruption, main is either unchanged or at a commit that has passed the tests."""
    box, steps = project.box, tmp_path / "steps"
    box.write("git", GIT.format(git=shutil.which("git")), cwd=tmp_path).chmod(0o755)
    one = project.branch("one")
    project.sh("echo mine >>src/a.py")
    project.tests(TESTS)
    env = {"STEPS": str(steps), "FAULT": FAULTS[fault], "PATH": f"{tmp_path}:{box.env['PATH']}"}

    def attempt(step):
        """Land with a fault at Git command number ``step`` (none if below 1), land again, and return the commands."""
        steps.write_text("")
        project.sh(f"echo {step} >at{step}.txt; git add at{step}.txt; git commit -qm work", one)
        project.sh("git commit -q --allow-empty -m moved")
        old, tip = project.at("main one").split()
        given = {**env, "STEP": str(step), "HUB": str(box.hub_pid()), "FAIL": "" if passing else f"at{step}.txt"}
        ended = box.run("sh", "-c", "LAND=$$ exec synapse-git land", cwd=one, env=given)
        assert "Traceback" not in ended.text
        assert ended.code in {"kill": (-9,), "ctrl-c": (130, -2), "hub": (0, 1, 3)}[fault] or step < 1, ended.text
        main = project.at("main")
        assert main == old or (passing and main in project.tested())
        if fault != "kill" and main == old:
            assert (project.at("one"), project.sh("git branch --show-current", one)) == (tip, "one")
        done = steps.read_text().splitlines()
        again = project.land(
            cwd=one,
        )
        assert again.code == 0, f"after {done[step - 1]}: {again.text}"
        assert (project.root / f"at{step}.txt").exists()
        assert (project.status(), project.status(one)) == ("## main\n M src/a.py", "## one\n?? left.xml")
        return done

    attempt(-1)  # the first landing also registers the worktree
    listed = attempt(0)
    chosen = [number for number, line in enumerate(listed, 1) if LONG or CHANGING.search(line)]
    assert len(chosen) >= 3
    if not LONG:
        chosen = chosen[-3:-2] if not passing else chosen if fault == "kill" else chosen[-1:]
    for step in chosen:
        attempt(step)


@pytest.mark.parametrize("signal", ["KILL", "TERM"])
def test_killing_land_also_ends_the_test_processes(project, signal):
    one = project.branch("one")
    project.tests(f'sleep 600 & echo $! >../pid; kill -s {signal} "$LAND"; wait')
    assert project.box.run("sh", "-c", "LAND=$$ exec synapse-git land", cwd=one).code != 0
    project.tests("true")
    assert project.land("one").code == 0
    assert processes.look_up(int((one.parent / "pid").read_text())) is None
