"""Copies of the manual's worker finish overlapping tasks, while one is killed and the team's owner restarts."""

import os
import re
import signal
import subprocess
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from synapse_git.client import hub_client
from tests.cli.waiting_claims import until_queued
from tests.faults.scale import LONG, times
from tests.hub.team.hosts import pair
from tests.support.waiting import until

SCRIPT = Path(__file__).parents[2] / "docs/worker.sh"
WORKERS = times(4, 8)
TASKS = times(4, 24)
FILES = times(4, 6)
ALARMS = {"work_lost", "guard_denial"}


def files_of(number):
    return [f"part-{number % FILES}.txt", f"part-{(number + 1) % FILES}.txt"]


class Worker:
    """Each task appends its name to two files. If two tasks ran at once in a file, their rebase would conflict."""

    def __init__(self, host, name):
        self.host = host
        self.name = name
        self.root = host.cwd.with_name(name)
        host.done("git", "worktree", "add", "-q", self.root)

    def command(self, number):
        paths = files_of(number)
        return ["sh", SCRIPT, f"task-{number}", f"echo task-{number} | tee -a {' '.join(paths)}", *paths]

    def finish(self, numbers):
        for number in numbers:
            self.host.done(*self.command(number), agent=self.name, cwd=self.root, timeout_s=times(120, 600))

    def start_and_hang(self, number):
        """Returns the worker's process, once it has saved its checkpoint and is about to commit."""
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
    for number in range(tasks):
        for path in files_of(number):
            expected[path][f"task-{number}"] = 1
    for path, lines in expected.items():
        assert Counter(host.done("git", "show", f"{branch}:{path}").split()) == lines


def assert_quiet(host, names):
    until(lambda: not hub_client.claims(host.env))
    events = host.synapse("log", "--json").json()["events"]
    assert [event for event in events if event["kind"] in ALARMS] == [], host.done("synapse-git", "log")
    for name in names:
        for message in hub_client.query(host.env, "/v2/messages", agent=name).document["messages"]:
            assert re.search("was refused (a claim|the task)|expired|ran out", message["body"]), message
    until(lambda: not host.synapse("status", "--json").json()["needs_you"])


def test_a_fleet_on_two_hubs_loses_no_update(box, tmp_path):
    with pair(box, tmp_path) as (owner, member), ThreadPoolExecutor(WORKERS) as pool:
        workers = [Worker((member, owner)[number % 2], f"worker-{number}") for number in range(WORKERS)]
        shares = [range(number, TASKS, WORKERS) for number in range(WORKERS)]
        victim = workers[0].start_and_hang(0)
        running = pool.map(Worker.finish, workers[1:], shares[1:])
        until_queued(owner)

        kill(victim)
        os.kill(owner.hub_pid(), signal.SIGKILL)
        owner.done("synapse-git", "status")
        if LONG:  # another worker takes over when the lease runs out
            Worker(owner, "successor").finish(shares[0])
            workers[0].finish([0])  # it comes back too late, and must not land its files
        else:
            workers[0].finish(shares[0])
        list(running)

        owner.done("git", "fetch", "-q")
        assert_all_landed_once(owner, "origin/main", TASKS)
        for host in (owner, member):
            assert_quiet(host, [worker.name for worker in workers])


def test_without_a_remote_workers_land_on_main_and_a_repeated_task_changes_nothing(box, repo):
    workers = [Worker(box, "ana"), Worker(box, "bob")]
    with ThreadPoolExecutor() as pool:
        list(pool.map(Worker.finish, workers, [[0], [1]]))
    workers[1].finish([0])

    assert_all_landed_once(box, "main", 2)
    assert_quiet(box, ["ana", "bob"])


def test_a_task_is_done_again_if_another_has_put_its_edit_aside(box, repo):
    worker = Worker(box, "ana")
    kill(worker.start_and_hang(0))
    box.done("sh", SCRIPT, "move", "git mv src/a.py src/z.py", "src/a.py", "src/z.py", agent="ana", cwd=worker.root)
    worker.finish([0])

    assert_all_landed_once(box, "main", 1)
    assert (repo / "src/z.py").exists()
