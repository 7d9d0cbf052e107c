"""What happens to each kind of claim when its repository moves to another namespace, as on joining a team.

Either the claim still blocks others, or its holder is notified and can no longer use it.
"""

import signal
import subprocess
import time
from contextlib import ExitStack
from functools import partial

import pytest

from synapse_git.base.constants import DEFAULT_TTL_SECONDS
from tests.hub.team.hosts import NAMESPACE, Host, join, origin, start_team
from tests.support.waiting import until

PATIENCE_S = 60
# The explicit claims: for each task, the arguments of `claim`.
EXPLICIT = {"plain": ["plain"], "shared": ["shared", "--shared"], "name": ["--name", "issue-214"]}
# For each command that holds a claim: its arguments, and the arguments of a `claim` that conflicts with it.
COMMANDS = {
    "run": (["run", "-t", "run", "job", "--shared"], ["job", "--shared"]),
    "lock": (["with", "test-db"], ["--name", "test-db"]),
}
WANTED = EXPLICIT | {kind: wanted for kind, (_, wanted) in COMMANDS.items()}


class Machine:
    """A host on which ana holds one claim of each kind, and bob waits for the explicit ones."""

    def __init__(self, host, stack):
        self.host = host
        self._start = partial(start, host, stack)
        self.commands = {}
        self.waiters = {}
        for task, words in EXPLICIT.items():
            host.done("synapse-git", "claim", *words, "-t", task, agent="ana")
            self.waiters[task] = self._start("claim", *words, "-t", f"next-{task}", "--wait", "5m", "--agent", "bob")
        host.done("synapse-git", "checkpoint", "-t", "shared", "--data", '"half"', agent="ana")
        host.done("synapse-git", "claim", "--for-edit", "edited", agent="ana")
        for kind, (words, _) in COMMANDS.items():
            self.commands[kind] = self._start(*words, "--agent", "ana", "--", "sh", "-c", "echo began; exec cat")
        for command in self.commands.values():
            assert command.stdout.readline() == "began\n"
        for waiter in self.waiters.values():
            assert "waiting" in waiter.stderr.readline()

    def check_held(self, *others):
        """Assert that ana's claims still block others, here and on ``others``, and that no process has ended."""
        for host in (*others, self.host):
            assert holders(host, WANTED) == dict.fromkeys(WANTED, "ana")
            assert holders(host, {"edit": ["edited"]}) == {"edit": "ana"}
        assert self.host.synapse("renew", "-t", "shared", "--json", agent="ana").json()["checkpoint"] == "half"
        for process in (*self.waiters.values(), *self.commands.values()):
            assert process.poll() is None, process.communicate()

    def finish(self):
        """End ana's commands and claims normally, and assert that the waiters get them."""
        for command in self.commands.values():
            _, said = command.communicate("", timeout=PATIENCE_S)
            assert command.returncode == 0 and "lost" not in said, said
        for task in EXPLICIT:
            self.host.done("synapse-git", "release", "-t", task, agent="ana")
        self.check_waiters_hold()

    def check_told_and_fenced(self):
        """Assert that ana was notified and cannot renew, that her `run` fails, and that her `with` reports the loss."""
        for task in EXPLICIT:
            until(partial(self._was_told_to_claim_again, task))
            assert self.host.synapse("renew", "-t", task, agent="ana").code == 1
        assert self.commands["run"].wait(PATIENCE_S) != 0
        assert "was lost" in self.commands["lock"].communicate("", timeout=PATIENCE_S)[1]

    def _was_told_to_claim_again(self, task):
        inbox = self.host.synapse("inbox", agent="ana").out
        return any(f"task {task} " in line and "claim it again" in line for line in inbox.splitlines())

    def check_waiters_hold(self):
        for waiter in self.waiters.values():
            assert waiter.wait(PATIENCE_S) == 0, waiter.communicate()
        assert holders(self.host, WANTED) == dict.fromkeys(EXPLICIT, "bob")


def start(host, stack, *words):
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    process = subprocess.Popen(["synapse-git", *words], cwd=host.cwd, env=host.env, text=True, **pipes)
    stack.enter_context(process)
    stack.callback(process.terminate)
    return process


def holders(host, wanted):
    """Try to take each claim of ``wanted``. Return the blocking holder for each one that is refused."""
    names = {}
    for kind, words in wanted.items():
        answer = host.synapse("claim", *words, "-t", f"try-{kind}", "--json", agent="cy").json()
        if "epoch" not in answer:
            assert answer["reason"] == "SCOPE_CONFLICT", answer
            names[kind] = answer["conflicts"][0]["owner"].rpartition("/")[2]
    return names


@pytest.fixture
def hosts(box, tmp_path):
    """Two machines in no team, and a stack for their processes."""
    upstream = origin(box)
    with Host(tmp_path, "a") as a, Host(tmp_path, "b") as b, ExitStack() as stack:
        a.clone(upstream)
        b.clone(upstream)
        yield a, b, stack


def test_claims_survive_a_namespace_change_team_init_and_a_transfer(hosts):
    a, b, stack = hosts
    machine = Machine(a, stack)
    a.done("git", "config", "synapse.namespace", "solo")
    assert a.synapse("check", "shared", agent="cy").code == 1
    machine.check_held()
    a.done("git", "config", "--unset", "synapse.namespace")
    assert join(b, *start_team(a), "--listen", "127.0.0.1:0").code == 0
    machine.check_held(b)
    a.done("synapse-git", "team", "transfer", NAMESPACE, "b")
    machine.check_held(b)
    machine.finish()


def test_a_waiter_that_misses_a_namespace_change_and_its_reversal_keeps_waiting(hosts):
    """The waiter is paused, so it never sees the setting that has moved the holder's claim away."""
    a, _, stack = hosts
    a.done("synapse-git", "claim", "--name", "port", "-t", "first", agent="ana")
    waiter = start(a, stack, "claim", "--name", "port", "-t", "next", "--wait", "5m", "--agent", "bob")
    assert "waiting" in waiter.stderr.readline()
    stack.callback(waiter.send_signal, signal.SIGCONT)
    waiter.send_signal(signal.SIGSTOP)
    a.done("git", "config", "synapse.namespace", "solo")
    a.done("synapse-git", "check", "any", agent="cy")
    a.done("git", "config", "--unset", "synapse.namespace")
    waiter.send_signal(signal.SIGCONT)
    assert "claims moved to local:" in waiter.stderr.readline()
    assert holders(a, {"name": ["--name", "port"]}) == {"name": "ana"}
    assert waiter.poll() is None
    a.done("synapse-git", "release", "-t", "first", agent="ana")
    assert waiter.wait(PATIENCE_S) == 0


def test_claims_outlast_joining_a_restore_and_a_changed_remote(hosts, tmp_path):
    a, b, stack = hosts
    machine = Machine(b, stack)
    assert join(b, *start_team(a)).code == 0
    machine.check_held(a)
    a.done("synapse-git", "hub", "export", tmp_path / "backup.db")
    a.stop_hub()
    a.done("synapse-git", "hub", "import", tmp_path / "backup.db")
    a.done("synapse-git", "hub", "start")
    until(lambda: b.synapse("renew", "-t", "name", agent="ana").code == 0, PATIENCE_S)
    machine.check_held(a)
    b.done("git", "remote", "set-url", "origin", tmp_path / "moved.git")
    machine.check_held(a)
    b.done("git", "config", "synapse.team.stay", "false")
    machine.check_held()
    assert f"no longer belongs to {NAMESPACE}" in b.synapse("inbox", agent="ana").out
    machine.finish()


def test_claims_survive_joining_from_outside_the_repository_and_moving_it(hosts):
    """The repository is configured for the team's namespace before its machine joins."""
    a, b, stack = hosts
    b.done("git", "config", "synapse.namespace", NAMESPACE)
    machine = Machine(b, stack)
    b.cwd = b.repo.parent
    assert join(b, *start_team(a)).code == 0
    b.cwd = b.repo
    machine.check_held(a)
    b.cwd = b.repo.rename(b.repo.with_name("moved"))
    assert holders(b, WANTED) == dict.fromkeys(WANTED, "ana")


@pytest.mark.parametrize("leaver", ["owner", "member"])
def test_leaving_a_team_revokes_claims_and_grants_them_to_local_waiters(hosts, leaver):
    a, b, stack = hosts
    assert join(b, *start_team(a)).code == 0
    host = a if leaver == "owner" else b
    if leaver == "owner":  # a hub that still has another team keeps refusing the namespace that it has left
        a.done("synapse-git", "team", "init", "acme/web", "--remote", a.repo.parent / "web.git", cwd=a.repo.parent)
    machine = Machine(host, stack)
    host.done("synapse-git", "team", "leave", NAMESPACE)
    machine.check_told_and_fenced()
    until(lambda: all("process" not in claim for claim in claims(host)), PATIENCE_S)
    machine.check_waiters_hold()


def claims(host):
    return host.synapse("status", "--json").json()["claims"]


def queue_commands(host, stack):
    """Start a `run` and a `with` that are slow to stop, and a waiter for each. Return both lists.

    A waiter's command fails if it starts while the first command is still running.
    """
    first, waiters = [], []
    for words in (["run", "job"], ["with", "test-db"]):
        script = f"mkdir .git/{words[1]} || exit; trap 'sleep 2' TERM; echo began; read _; rmdir .git/{words[1]}"
        first.append(start(host, stack, *words, "--agent", "ana", "--", "sh", "-c", script))
        assert first[-1].stdout.readline() == "began\n"
        waiters.append(start(host, stack, *words, "--agent", "bob", "--", "sh", "-c", script))
        assert "waiting" in waiters[-1].stderr.readline()
    return first, waiters


def test_waiting_commands_keep_waiting_when_their_machine_joins_a_team(hosts):
    a, b, stack = hosts
    first, waiters = queue_commands(b, stack)
    b.done("synapse-git", "claim", "notes", "--shared", "-t", "notes", agent="ana")
    check = start(b, stack, "check", "notes", "--wait", "5m", "--agent", "checker")
    until(lambda: "checker" in b.synapse("status").out, PATIENCE_S)
    assert join(b, *start_team(a)).code == 0
    for holder, waiter in zip(first, waiters, strict=True):
        holder.communicate("", timeout=PATIENCE_S)
        assert waiter.stdout.readline() == "began\n", waiter.communicate()
    assert holders(a, {"run": ["job"], "lock": ["--name", "test-db"]}) == {"run": "bob", "lock": "bob"}
    assert max(claim["lease_expires_at"] for claim in claims(b)) < time.time() + 2 * DEFAULT_TTL_SECONDS
    assert check.poll() is None
    b.done("synapse-git", "release", "-t", "notes", agent="ana")
    assert check.wait(PATIENCE_S) == 0


@pytest.mark.parametrize("leaver", ["owner", "member"])
def test_after_leaving_no_waiter_starts_beside_a_running_command(hosts, leaver):
    a, b, stack = hosts
    assert join(b, *start_team(a)).code == 0
    host = a if leaver == "owner" else b
    (run, lock), waiters = queue_commands(host, stack)
    host.done("synapse-git", "team", "leave", NAMESPACE)
    assert run.wait(PATIENCE_S) != 0
    assert "was lost" in lock.communicate("", timeout=PATIENCE_S)[1]
    for waiter in waiters:
        assert waiter.stdout.readline() == "began\n", waiter.communicate()


def test_removing_a_member_revokes_its_claims_and_fails_its_waiters(hosts):
    a, b, stack = hosts
    assert join(b, *start_team(a)).code == 0
    machine = Machine(b, stack)
    a.done("synapse-git", "team", "remove", NAMESPACE, "b")
    until(lambda: b.synapse("status", "--json").json()["claims"] == [], PATIENCE_S)
    machine.check_told_and_fenced()
    for waiter in machine.waiters.values():
        assert "team leave" in waiter.communicate(timeout=PATIENCE_S)[1]
        assert waiter.returncode != 0


def test_joining_ends_conflicting_shared_claims_and_names_with_a_notice(hosts):
    a, b, _ = hosts
    for task, words in EXPLICIT.items():
        a.done("synapse-git", "claim", *words, agent="dan")
        b.done("synapse-git", "claim", *words, "-t", task, agent="ana")
    said = join(b, *start_team(a)).err
    assert "have ended: shared, name" in said
    assert said.count("shared of ana: ") == 1 and "--wait" not in said
    assert b.synapse("inbox", agent="ana").out.count("could not move") == 2
    renewed = [task for task in EXPLICIT if b.synapse("renew", "-t", task, agent="ana").code == 0]
    assert renewed == ["plain"]
    assert holders(b, EXPLICIT) == {"plain": "ana", "shared": "dan", "name": "dan"}


@pytest.mark.parametrize(("before", "after"), [("repository", "worktree"), ("worktree", "repository")])
def test_claims_outlast_a_change_of_the_teams_exclusion(hosts, before, after):
    a, b, _ = hosts
    assert join(b, *start_team(a, "--exclusion", before)).code == 0
    for host in (a, b):
        host.done("synapse-git", "claim", host.name, agent="ana")
    changed = a.synapse("team", "init", NAMESPACE, "--exclusion", after, "--json")
    assert join(b, changed.json()["url"], changed.json()["token"]).code == 0
    assert [holders(host, {host.name: [host.name]}) for host in (a, b)] == [{"a": "ana"}, {"b": "ana"}]
    assert "must join again" in changed.err


def test_a_restore_notifies_the_holders_of_claims_newer_than_the_backup(box, repo, tmp_path):
    for task in ("kept", "widened"):
        box.done("synapse-git", "claim", task, "-t", task, agent="ana")
    box.done("synapse-git", "hub", "export", tmp_path / "backup.db")
    box.done("synapse-git", "claim", "docs", "--add", "-t", "widened", agent="ana")
    box.done("synapse-git", "claim", "src", "-t", "newer", agent="ana")
    box.stop_hub()
    box.done("synapse-git", "hub", "import", tmp_path / "backup.db")
    box.done("synapse-git", "hub", "verify")
    inbox = box.done("synapse-git", "inbox", agent="ana")
    assert "task newer" in inbox and "task widened" in inbox and "task kept" not in inbox


def test_changing_one_clones_namespace_keeps_another_clones_claims(box):
    stays, goes = box.init("stays"), box.init("goes")
    for clone in (stays, goes):
        box.done("git", "config", "synapse.namespace", "first", cwd=clone)
        box.done("synapse-git", "claim", "--name", clone.name, agent="ana", cwd=clone)
    box.done("git", "config", "synapse.namespace", "second", cwd=goes)
    for clone in (goes, stays):
        assert box.synapse("claim", "--name", clone.name, agent="bob", cwd=clone).code == 1
