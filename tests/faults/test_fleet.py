"""Several copies of `docs/worker.sh` finish overlapping tasks, despite failed tasks and killed processes."""

import os
import signal
import subprocess
import sys
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil

from synapse_git.client import hub_client
from tests.cli.waiting_claims import until_queued
from tests.faults.scale import LONG, times
from tests.hub.team.hosts import pair
from tests.support.waiting import until

SCRIPT = Path(__file__).parents[2] / "docs/worker.sh"
WORKERS = times(4, 8)
TASKS = times(5, 40)
FILES = times(4, 6)
ALARMS = {"work_lost", "guard_denial"}
FAILING = range(1, TASKS, 7)
SLOW = (4, 20) if LONG else ()  # on the member, where a lease can run out
# With the task in its environment, the script does its steps under this program's claim.
IN_PYTHON = """
import subprocess, sys, synapse_git
_, script, name, edit, *paths = sys.argv
with synapse_git.claim(*paths, task=name, shared=True, wait=600) as task:
    subprocess.run(["sh", script, name, edit, *paths], env=task.env, check=True)
"""


def files_of(number):
    return [f"part-{number % FILES}.txt", f"part-{(number + 1) % FILES}.txt"]


class Worker:
    """Each task appends its name to two files. If two tasks ran at once in a file, their rebase would conflict."""

    def __init__(self, host, name, *, in_python=False):
        self.program = [sys.executable, "-c", IN_PYTHON] if in_python else ["sh"]
        self.host = host
        self.name = name
        self.root = host.cwd.with_name(name)
        host.done("git", "worktree", "add", "-q", self.root)

    def command(self, number):
        paths = files_of(number)
        edit = f"echo task-{number} | tee -a {' '.join(paths)}"
        if number in SLOW:
            edit += "; sleep 35"
        if number in FAILING:
            edit += f"; git add {paths[0]}; git commit -m draft; exit 1"
        return [*self.program, SCRIPT, f"task-{number}", edit, *paths]

    def finish(self, numbers):
        for number in numbers:
            env = {"SYNAPSE_AGENT": self.name, "TTL": "30s"}
            ended = self.host.run(*self.command(number), env=env, cwd=self.root, timeout_s=times(120, 600))
            assert ended.code == (1 if number in FAILING else 0), ended.text

    def start_and_hang(self, number):
        """Returns the worker's process, once it has made its edit and is about to commit."""
        marker = self.host.home / "hangs"
        shim = f'#!/bin/sh\n[ "$1" != commit ] || {{ touch {marker}; sleep 120; }}\nPATH=${{PATH#*:}} exec git "$@"\n'
        program = self.host.write("shim/git", shim, cwd=self.host.home)
        program.chmod(0o755)
        path = f"{program.parent}:{self.host.env['PATH']}"
        env = self.host.env | {"SYNAPSE_AGENT": self.name, "TTL": "60s", "PATH": path}
        process = subprocess.Popen(self.command(number), cwd=self.root, env=env, start_new_session=True)
        until(marker.exists)
        return process


def kill(process):
    os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def assert_all_landed_once(host, branch, tasks):
    expected = defaultdict(Counter)
    for number in set(tasks) - set(FAILING):
        for path in files_of(number):
            expected[path][f"task-{number}"] = 1
    assert "draft" not in host.done("git", "log", "--format=%s", branch)
    for path, lines in expected.items():
        assert Counter(host.done("git", "show", f"{branch}:{path}").split()) == lines


def assert_quiet(host, names):
    until(lambda: not hub_client.claims(host.env))
    events = host.synapse("log", "--json").json()["events"]
    assert [event for event in events if event["kind"] in ALARMS] == [], host.done("synapse-git", "log")
    for name in names:
        assert hub_client.query(host.env, "/v2/messages", agent=name).document["messages"] == []
    # The branch of a failed attempt may conflict with main. Nothing else may need the user's attention.
    until(lambda: all("task/" in item["text"] for item in host.synapse("status", "--json").json()["needs_you"]))
    for process in psutil.process_iter(["environ"]):
        env = process.info["environ"] or {}
        is_workers = env.get("HOME") == str(host.home) and env.get("SYNAPSE_AGENT") in names
        assert not is_workers or host.hub_pid() in (process.pid, process.ppid()), process


def test_a_fleet_on_two_hubs_loses_no_update(box, tmp_path):
    with pair(box, tmp_path) as (owner, member), ThreadPoolExecutor(WORKERS) as pool:
        workers = []
        for number in range(WORKERS):
            workers.append(Worker((member, owner)[number % 2], f"worker-{number}", in_python=number % 4 >= 2))
        shares = [range(number, TASKS, WORKERS) for number in range(WORKERS)]
        victim = workers[0].start_and_hang(0)
        running = pool.map(Worker.finish, workers[1:], shares[1:])
        until_queued(owner)

        kill(victim)
        os.kill(owner.hub_pid(), signal.SIGKILL)
        owner.done("synapse-git", "status")
        if LONG:  # another worker takes over
            Worker(owner, "successor").finish(shares[0])
            workers[0].finish([0])  # it comes back too late, and must not land its files
        else:
            workers[0].finish(shares[0])
        list(running)

        owner.done("git", "fetch", "-q")
        assert_all_landed_once(owner, "origin/main", range(TASKS))
        for host in (owner, member):
            assert_quiet(host, [worker.name for worker in workers])
        failed = {f"task-{number}" for number in FAILING}
        until(lambda: failed <= set(member.synapse("status", "--json").json().get("unfinished", ())))
        assert owner.done("git", "log", "--format=%s", "--branches=task/task-1-*", "-1").strip() == "draft"


def test_workers_land_each_task_once_on_main_without_a_remote(box, repo):
    """Repeating a finished task changes nothing."""
    workers = [Worker(box, "ana"), Worker(box, "bob")]
    with ThreadPoolExecutor() as pool:
        list(pool.map(Worker.finish, workers, [[0], [3]]))
    workers[1].finish([0])

    assert_all_landed_once(box, "main", [0, 3])
    assert_quiet(box, ["ana", "bob"])


def test_a_killed_task_is_redone_after_another_task_used_its_worktree(box, repo):
    worker = Worker(box, "ana")
    first = worker.start_and_hang(0)
    second = box.run(*worker.command(2), cwd=worker.root)
    kill(first)
    assert second.code == 1 and "another worker uses this worktree" in second.err
    box.done("sh", SCRIPT, "move", "git mv src/a.py src/z.py", "src/a.py", "src/z.py", agent="ana", cwd=worker.root)
    worker.finish([0])

    assert_all_landed_once(box, "main", [0])
    assert (repo / "src/z.py").exists()


def test_a_worktree_is_reused_if_its_worker_exits_during_the_check(box, repo):
    """The earlier worker's process disappears just as the new worker looks it up with `ps`."""
    worker = Worker(box, "ana")
    earlier = subprocess.Popen(["sleep", "120"])
    (repo / ".git/worktrees/ana/worker.pid").symlink_to(str(earlier.pid))
    vanish = f"while kill {earlier.pid} 2>/dev/null; do sleep 0.05; done"
    shim = box.write("shim/ps", f'#!/bin/sh\n{vanish}\nPATH=${{PATH#*:}} exec ps "$@"\n', cwd=box.home)
    shim.chmod(0o755)
    with ThreadPoolExecutor() as pool:
        pool.submit(earlier.wait)
        box.done(*worker.command(0), cwd=worker.root, env={"PATH": f"{shim.parent}:{box.env['PATH']}"})

    assert_all_landed_once(box, "main", [0])


def test_a_failed_tasks_ignored_and_unmerged_files_neither_land_nor_block_the_next(box, repo):
    worker = Worker(box, "ana")
    conflict = "echo 1 >src/a.py; git stash; echo 2 >src/a.py; git commit -am draft; git stash pop"
    edit = f"echo secret >.gitignore; touch secret; {conflict}"
    assert box.run("sh", SCRIPT, "bad", edit, "src", cwd=worker.root, env={"SYNAPSE_TASK": "bad"}).code == 1
    assert box.synapse("status", "--json").json()["unfinished"] == ["bad"]  # it was claimed, despite the variable
    worker.finish([0])

    assert box.done("git", "show", "--format=", "--name-only", "main").split() == files_of(0)
