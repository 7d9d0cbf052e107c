"""`land` lands exactly the commit that it tested, and hanging tests do not block others unnoticed."""

import os
import subprocess
import time

import pytest

from synapse_git.base import processes
from tests.isolation.dependencies import virtualenv
from tests.support.box import PROGRAMS
from tests.support.waiting import until


def test_after_a_failure_main_is_tested_in_another_worktree(project):
    """The result also names the commits that are new on main."""
    project.sh("echo node_modules >.git/info/exclude")
    one = project.branch("one", "echo >one.txt; mkdir node_modules; echo >node_modules/x.js")
    project.sh("git mv src/b.py src/c.py; git commit -qm 'Rename b to c'")
    seen = one.parent / "seen"
    project.tests(f"test ! -e one.txt || exit; git -C {one} branch --show-current >{seen}; test -e node_modules/x.js")
    found = project.outcome("one")
    assert (seen.read_text(), project.tested()[1]) == ("one\n", project.at("main"))
    assert found["notes"][-1].endswith("Rename b to c")


def test_a_file_saved_during_failing_tests_counts_as_uncommitted_work(project):
    one = project.branch("one")
    project.tests(f"test ! -e one.txt || test -e helper.py || {{ echo >{one}/helper.py; false; }}")
    assert project.outcome("one")["reason"] == "tests"
    found = project.outcome("one")
    assert (found["reason"], found["paths"], project.files()) == ("uncommitted", ["helper.py"], set())


@pytest.mark.parametrize("path", ["helper.py", "src/a.py"])
def test_nothing_lands_if_the_tests_pass_only_with_an_uncommitted_edit(project, path):
    one = project.branch("one")
    project.tests(f"echo fix >>{one}/{path}; grep -q fix {path}")
    found = project.outcome("one")
    assert (found["reason"], found["paths"], project.files()) == ("uncommitted", [path], set())


def test_files_written_by_the_tests_cause_only_one_extra_run(project):
    project.branch("one")
    project.branch("two")
    project.tests("echo run >report.xml")
    assert (project.land("--all").code, len(project.tested())) == (0, 3)


@pytest.mark.parametrize("language", ["node", "python"])
def test_a_nested_worktree_is_not_tested_against_mains_code(project, language):
    project.commit("printf '.venv\\nnode_modules\\ntrees\\n' >.gitignore; echo 'x = 1' >src/shop.py")
    env = {}
    if language == "node":
        project.sh("mkdir node_modules; ln -s ../src node_modules/shop")
        project.tests("grep 2 node_modules/shop/shop.py")
    else:
        (virtualenv(project.box, project.root / ".venv") / "shop.pth").write_text(f"{project.root}/src\n")
        env = {"PATH": f"{project.root}/.venv/bin:{project.box.env['PATH']}"}
        project.tests("python -B -c 'import shop; assert shop.x == 2'")
    project.sh("git worktree add -q trees/one; cd trees/one; echo 'x = 2' >src/shop.py; git commit -qam two")
    refused = project.outcome("one", env=env)
    assert (refused["status"], project.tested()) == ("failed", [])
    project.sh(refused["fix"].partition("again: ")[2], env=env)
    assert project.outcome("one", env=env)["status"] == "landed"


@pytest.mark.parametrize(("side", "options"), [("main", ()), ("main", ("--squash",)), ("one", ())])
def test_a_checkout_that_fails_halfway_is_rolled_back(project, side, options):
    project.commit("echo 'z.txt filter=large' >.gitattributes; echo old >z.txt")
    change = "echo new >src/a.py; echo new >added.txt; echo missing >z.txt"
    one = project.branch("one", change if side == "one" else "")
    if side == "main":
        project.commit(change)
    project.sh("git config filter.large.smudge 'grep -v missing'; git config filter.large.clean cat")
    project.sh("git config filter.large.required true; echo mine >>src/b.py")
    before = project.at("main one")
    assert project.outcome("one", *options)["reason"] == "git"
    assert (project.at("main one"), project.status(one), project.status()) == (before, "## one", "## main\n M src/b.py")


@pytest.mark.parametrize("then", ["true", "git worktree remove ../one"])
def test_the_users_pre_push_hook_gets_the_same_input_as_from_git(project, remote, then):
    project.branch("one")
    project.box.write(".husky/_/pre-push", '#!/bin/sh\necho "$@"; cat; exit 1\n', cwd=project.root).chmod(0o755)
    project.sh(f"echo '*' >.husky/_/.gitignore; git config core.hooksPath .husky/_; synapse-git install; {then}")
    by_hand = project.box.run("git", "push", "origin", "one", cwd=project.root).out.splitlines()
    assert (remote.land("one")["output"][:2], [*remote.branches()]) == (by_hand, ["main"])


def test_tests_that_time_out_fail_even_with_exit_status_zero(project):
    one = project.branch("one")
    project.tests("trap 'exit 0' TERM; sleep 600 & echo $! >../pid; wait")
    project.sh("git config synapse.land.timeout soon")
    assert (project.land("one").code, project.tested()) == (2, [])
    project.sh("git config synapse.land.timeout 3s")
    assert "synapse.land.timeout" in project.outcome("one")["detail"]
    assert (project.files(), len(project.tested())) == (set(), 1)
    until(lambda: processes.look_up(int((one.parent / "pid").read_text())) is None)


def test_a_hanging_landing_is_named_to_waiters_and_flagged_in_status(project):
    def start(*arguments):
        words = [PROGRAMS / "synapse-git", "land", *arguments]
        return subprocess.Popen(words, cwd=project.root, env=project.box.env, stderr=subprocess.PIPE, text=True)

    def stalled(silent_s):
        os.utime(project.root / ".git/synapse/land/activity.json", (time.time() - silent_s,) * 2)
        items = project.box.synapse("status", "--json", cwd=project.root).json()["needs_you"]
        return [item for item in items if item["kind"] == "stalled_landing"]

    project.branch("one")
    project.branch("two")
    project.tests("test ! -e one.txt || sleep 120")
    with start("one", "--agent", "ana") as hanging:
        until(project.tested)
        with start("two") as waiting:
            assert any(line.startswith("ana has been landing one since") for line in waiting.stderr)
            assert stalled(200) == []
            (item,) = stalled(301)
            project.sh(item["advice"].partition(": ")[2])
            assert (hanging.wait(60) != 0, waiting.wait(60)) == (True, 0)
    assert (stalled(301), project.files()) == ([], {"two.txt"})
