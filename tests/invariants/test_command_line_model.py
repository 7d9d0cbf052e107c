"""Random sequences of real commands, compared with a simple model of who holds which task.

The seeded sequences mix claims, handoffs, takeovers, expiry, undos, crashes and commits. In a team, they also stop the
hubs, and push. The model imports nothing from the product, so it cannot share a bug with it.

Spec: INV-ME-1, INV-ME-2, INV-EF-1, INV-EF-2, INV-CR-2, INV-CR-3, INV-RR-1, INV-MH-5, INV-MH-6
"""

import json
import os
import random
import re
import shlex
import signal
import time
from collections import Counter
from dataclasses import dataclass, field
from itertools import count

import pytest

from tests.faults.scale import LONG
from tests.hub.team.hosts import pair, saved_claims_file
from tests.support.box import Box
from tests.support.waiting import until

SCOPES = {"basket": {"one", "two"}, "login": {"two", "three"}, "docs": {"four", "five"}}
STEPS = ("claim", "renew", "release", "narrow", "handoff", "checkpoint", "edit", "commit", "crash", "kill_hub")
SUCCESSION_STEPS = ("claim", "handoff", "take_over", "undo", "finish", "kill_hub")


@dataclass
class Task:
    """The model of a held task. ``unfinished`` lists the files that its holders have written and not committed."""

    holder: object
    folders: set
    epoch: int = 0
    unfinished: list = field(default_factory=list)


class Run:
    """One random sequence. Each step runs commands, and compares their outcome with what the model expects."""

    def __init__(self, box, start_session, seed):
        self.box, self.start_session = box, start_session
        self.random, self.numbers = random.Random(seed), count(1)
        self.agents = [start_session(f"first-{number}") for number in range(3)]
        self.tasks, self.checkpoints, self.highest_epoch = {}, {}, 0

    def type(self, agent, line):
        print(f"{agent.name}$ synapse-git {line}")
        return self.box.synapse(*shlex.split(line), env=agent.shell_env)

    def other_than(self, agent):
        return self.random.choice([other for other in self.agents if other is not agent])

    def collides(self, name, agent, folders):
        others = (task for other, task in self.tasks.items() if other != name)
        return any(task.holder is not agent and task.folders & folders for task in others)

    def note_new_epoch(self, name, answer):
        assert answer["epoch"] > self.highest_epoch
        self.tasks[name].epoch = self.highest_epoch = answer["epoch"]

    def fenced(self, name, line):
        """Run ``line`` as the task's holder, after checking that it fails with a stale epoch or as another agent."""
        task = self.tasks[name]
        assert "STALE_EPOCH" in self.type(task.holder, f"{line} --epoch {task.epoch - 1}").text
        assert self.type(self.other_than(task.holder), f"{line} --epoch {task.epoch}").code
        return self.type(task.holder, f"{line} --epoch {task.epoch} --json").json()

    def claim(self, name, agent=None):
        agent = agent or self.random.choice(self.agents)
        answer = self.type(agent, f"claim {' '.join(sorted(SCOPES[name]))} -t {name} --json").json()
        if name in self.tasks and self.tasks[name].holder is not agent:
            assert answer["reason"] == "LEASE_LIVE"
        elif self.collides(name, agent, SCOPES[name]):
            assert answer["reason"] == "SCOPE_CONFLICT"
        else:
            self.tasks.setdefault(name, Task(agent, set())).folders = set(SCOPES[name])
            self.note_new_epoch(name, answer)

    def renew(self, name):
        self.note_new_epoch(name, self.fenced(name, f"renew -t {name}"))

    def release(self, name):
        self.commit(name)
        assert self.fenced(name, f"release {name}")["status"] == "released"
        del self.tasks[name]
        self.checkpoints.pop(name, None)

    def narrow(self, name):
        task = self.tasks[name]
        if len(task.folders) > 1:
            self.commit(name)
            folder = min(task.folders - {"two"})
            self.note_new_epoch(name, self.fenced(name, f"release {folder}"))
            task.folders.remove(folder)

    def handoff(self, name):
        self.edit(name)
        task = self.tasks[name]
        recipient = self.other_than(task.holder)
        answer = self.fenced(name, f"handoff {recipient.name} -t {name}")
        if self.collides(name, recipient, task.folders):
            assert answer["reason"] == "SCOPE_CONFLICT"
        else:
            task.holder = recipient
            self.note_new_epoch(name, answer)

    def checkpoint(self, name):
        self.checkpoints[name] = next(self.numbers)
        self.fenced(name, f"checkpoint -t {name} --data {self.checkpoints[name]}")

    def edit(self, name):
        task = self.tasks[name]
        path = f"{min(task.folders)}/{next(self.numbers)}.txt"
        assert "SCOPE_CONFLICT" in self.other_than(task.holder).write(path, check=False).text
        task.holder.write(path, f"the text of {path}\n")
        task.holder.run(f"git add {path}")
        task.unfinished.append(path)

    def commit(self, name):
        task = self.tasks[name]
        if task.unfinished:
            line = f"git commit -qm {name} {' '.join(task.unfinished)}"
            assert "SCOPE_CONFLICT" in self.other_than(task.holder).run(line, check=False).text
            task.holder.run(line)
            assert self.box.done("git", "show", "--format=", "--name-only").split() == sorted(task.unfinished)
            task.unfinished.clear()

    def crash(self, name):
        """Kill the holder. A new session then takes its tasks by following the advice in the refusals."""
        dead = self.tasks[name].holder
        self.checkpoint(name)
        dead.exit(suddenly=True)
        heir = self.agents[self.agents.index(dead)] = self.start_session(f"heir-{next(self.numbers)}")
        orphans = [orphan for orphan, task in self.tasks.items() if task.holder is dead]
        for orphan in orphans:
            refusal = self.type(heir, f"claim {min(self.tasks.pop(orphan).folders)} -t {orphan}").text
            assert self.type(heir, re.search("synapse-git (release .*)", refusal)[1]).code == 0
        for orphan in orphans:
            self.claim(orphan, heir)

    def kill_hub(self, _name):
        os.kill(self.box.hub_pid(), signal.SIGKILL)
        until(lambda: not self.box.hub_pid())

    def compare(self):
        for name in SCOPES:
            shown = self.box.synapse("status", name, "--json").json()
            if task := self.tasks.get(name):
                expected = task.holder.name, task.folders, task.epoch, self.checkpoints.get(name)
                assert (shown["owner"], set(shown["paths"]), shown["epoch"], shown["checkpoint"]) == expected
            else:
                assert shown["reason"] == "NOT_HELD"

    def play(self, steps):
        for step in self.random.sample(steps, len(steps)):
            name = self.random.choice(sorted(SCOPES))
            if name not in self.tasks:
                self.claim(name)
            if name in self.tasks:
                getattr(self, step)(name)
            self.compare()
        for name in [*self.tasks]:
            self.release(name)


class SuccessionRun(Run):
    """A sequence in which tasks change hands, while a third agent and the user have uncommitted work too.

    A successor's commit must contain all the work that it has taken over, and no other agent's or the user's.
    """

    def __init__(self, box, start_session, seed):
        super().__init__(box, start_session, seed)
        start_session("third").write("elsewhere/third.txt")
        for folder in set().union(*SCOPES.values()):
            box.write(f"{folder}/persons.txt", "by the person\n")
        # By file: the agent that wrote it, and the number of that turn.
        self.written_in, self.turns = {}, Counter()

    def edit(self, name):
        task = self.tasks[name]
        path = f"{min(task.folders)}/{next(self.numbers)}.txt"
        self.prompt(task.holder)
        task.holder.write(path, f"the text of {path}\n")
        task.holder.event("Stop")
        task.unfinished.append(path)
        self.written_in[path] = task.holder.name, str(self.turns[task.holder])

    def prompt(self, agent):
        agent.event("UserPromptSubmit", prompt=f"request {next(self.numbers)}")
        self.turns[agent] += 1

    def in_a_turn(self, agent, line, **options):
        self.prompt(agent)
        outcome = agent.run(line, **options)
        agent.event("Stop")
        return outcome

    def tasks_of(self, agent):
        return {name: task for name, task in self.tasks.items() if task.holder is agent}

    def take_over(self, name):
        self.edit(name)
        self.take_over_from(self.tasks[name].holder)

    def take_over_from(self, predecessor):
        successor, taken = self.other_than(predecessor), self.tasks_of(predecessor)
        outcome = self.in_a_turn(successor, f"synapse-git adopt {predecessor.name} --take-over --json", yes=True)
        assert outcome.question
        answer = outcome.result.json()
        assert sorted(claim["task_id"] for claim in answer["tasks"] + answer["freed"]) == sorted(taken)
        for task in taken.values():
            task.holder = successor
        for claim in answer["tasks"]:
            self.note_new_epoch(claim["task_id"], claim)
        for claim in answer["freed"]:
            self.claim(claim["task_id"], successor)
        return successor, answer

    def undo(self, name):
        self.handoff(name)
        unfinished = self.tasks[name].unfinished
        path = self.random.choice(unfinished)
        self.box.done("synapse-git", "undo", *self.written_in[path])
        assert not (self.box.cwd / path).exists()
        if self.random.random() < 0.5:
            self.box.done("synapse-git", "redo", *self.written_in[path])
        else:
            unfinished.remove(path)

    def expire(self, name):
        self.handoff(name)
        self.edit(name)
        holder = self.tasks[name].holder
        self.note_new_epoch(name, self.fenced(name, f"renew -t {name} --ttl 30s"))
        time.sleep(30)  # the shortest lease
        until(lambda: "ran out" in self.type(holder, "inbox").text)
        expired = self.tasks.pop(name)
        successor, answer = self.take_over_from(holder)
        assert name in answer["expired"][0]
        assert "ran out" not in self.in_a_turn(holder, "true").text + holder.heard()
        expired.holder = successor
        self.tasks[name] = expired
        self.commit(name)
        del self.tasks[name]

    def finish(self, name):
        self.edit(name)
        self.commit(name)

    def commit(self, name):
        holder = self.tasks[name].holder
        tasks = self.tasks_of(holder).values()
        if expected := sorted(*task.unfinished for task in tasks):
            self.in_a_turn(holder, f"synapse-git commit -m {name}")
            assert self.box.done("git", "show", "--format=", "--name-only").split() == expected
        for task in tasks:
            task.unfinished.clear()


class TeamRun:
    """A sequence in which agents on an owner and a member claim, commit and push, while the hubs stop and restart.

    An agent is a pair of its machine and its name.
    """

    def __init__(self, owner, member, seed):
        self.owner, self.member, self.is_owner_up = owner, member, True
        self.random, self.numbers = random.Random(seed), count(1)
        self.tasks = {}

    def saved_tasks(self):
        """Return the name and epoch of each task that the member has saved with a report."""
        try:
            lines = json.loads(saved_claims_file(self.member).read_text())["owners"][self.owner.name]["claims"]
        except FileNotFoundError:
            return set()
        return {(line["claim"]["task_id"], line["claim"]["epoch"]) for line in lines if line["claim"]["report"]}

    def change_claims(self):
        """Release the old tasks. An agent on each machine then claims a new one."""
        for name, task in self.tasks.items():
            task.holder[0].done("synapse-git", "release", "-t", name, agent=task.holder[1])
        names = [self.random.choice(["basket", "login"]), "docs"]
        self.random.shuffle(names)
        self.tasks = {}
        for name, (host, agent) in zip(names, [(self.owner, "ana"), (self.member, "bob")], strict=True):
            answer = host.synapse("claim", *SCOPES[name], "-t", name, "--json", agent=agent).json()
            self.tasks[name] = Task((host, agent), SCOPES[name], answer["epoch"])
        until(lambda: self.saved_tasks() == {(name, task.epoch) for name, task in self.tasks.items()}, 30)

    def stop_owner(self):
        self.owner.stop_hub()
        self.is_owner_up = False

    def start_owner(self):
        self.owner.done("synapse-git", "hub", "start")
        self.is_owner_up = True

    def stop_member(self):
        self.member.stop_hub()

    def kill_member(self):
        os.kill(self.member.hub_pid(), signal.SIGKILL)
        until(lambda: not self.member.hub_pid())

    def commit_and_push(self, host, agent, folder):
        """Try to commit a file in ``folder``, and to push it to main. A refused commit is made with an override."""
        holder = next((task.holder for task in self.tasks.values() if folder in task.folders), None)
        print(f"{agent} on {host.name} changes {folder}, which {holder and holder[1]} holds")
        overriding = ("env", "SYNAPSE_OVERRIDE=test", "git")
        host.done("git", "fetch", "-q")
        host.done(*overriding, "reset", "-q", "--hard", "origin/main")
        committed = host.commit(f"{folder}/{next(self.numbers)}.txt", agent)
        if holder in (None, (host, agent)):
            assert committed.code == 0, committed.text
        else:
            assert committed.code and "SCOPE_CONFLICT" in committed.text
            host.done(*overriding, "commit", "-qm", "x", agent=agent)
        pushed = host.git("push", "-q", "origin", "HEAD:main", agent=agent)
        # Git does not say which agent of a machine wrote a commit, so the holder's machine may push.
        is_allowed = holder is None or holder[0] is host
        has_arrived = host.done("git", "rev-parse", "HEAD") == host.done("git", "rev-parse", "origin/main")
        assert (pushed.code == 0, has_arrived) == (is_allowed, is_allowed), pushed.text

    def compare(self):
        """Let a stranger on the member try the colleague's claim, and then anybody try any folder."""
        (colleagues,) = (task for task in self.tasks.values() if task.holder[0] is self.owner)
        self.commit_and_push(self.member, "ben", self.random.choice(sorted(colleagues.folders)))
        agents = [(self.member, "bob"), (self.member, "ben")]
        if self.is_owner_up:  # any hook on that machine would start its hub
            agents += [(self.owner, "ana"), (self.owner, "al")]
        self.commit_and_push(*self.random.choice(agents), self.random.choice(sorted(set().union(*SCOPES.values()))))

    def play(self, rounds):
        for _ in range(rounds):
            restarts = self.random.sample(["stop_member", "kill_member"], 2)
            # At least one of the member's restarts comes while the owner is away.
            outages = [*self.random.sample(["stop_owner", restarts[0]], 2), restarts[1]]
            for step in ("change_claims", *outages, "start_owner"):
                print(step)
                getattr(self, step)()
                self.compare()


@pytest.mark.hub
@pytest.mark.parametrize("seed", range(10 if LONG else 1))
def test_inv_mh_6_claims_stop_commits_and_pushes_through_outages(tmp_path, seed):
    with Box(tmp_path) as box, pair(box, tmp_path, "--edits", ("warn", "lock")[seed % 2]) as (owner, member):
        TeamRun(owner, member, seed).play(3 if LONG else 1)


@pytest.mark.parametrize("seed", range(20 if LONG else 1))
def test_the_commands_agree_with_the_model(box, claude, seed):
    Run(box, claude, seed).play(STEPS * 3)


@pytest.mark.parametrize("seed", range(10 if LONG else 1))
def test_a_successor_commits_the_work_it_took_over_and_nothing_else(box, claude, seed):
    SuccessionRun(box, claude, seed).play((*SUCCESSION_STEPS * 2, "expire"))
