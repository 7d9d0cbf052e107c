"""Random plays around lockable files, on three machines with real hubs and hooks.

No two machines commit one file while the team's owner is up and the first change is unmerged, and no claim outlives its
work.

Each change appends a unique line, a `Mark`, to a picture. The oracle asks Git where each mark is: in a checkout, a
stash, a branch or main. It knows nothing of reports, proofs of merges, or postponed claims.
"""

import random
from collections import Counter
from contextlib import ExitStack
from typing import NamedTuple

import pytest

from synapse_git.client import hub_client
from tests.faults.scale import times, variants
from tests.hub.guard.claims.claimed_clones import MERGES
from tests.hub.team.hosts import Host, heard, invite, join, origin, start_team
from tests.support.waiting import settle, until

PICTURES = ("boat.png", "dock.png", "gull.png")
STEPS = times(15, 40)
# How often each move is chosen, if it is possible.
MOVES = {"commit": 9, "merge": 9, "discard": 5, "stash": 5, "pop_stash": 5, "new_branch": 5, "save": 4}
MOVES |= dict.fromkeys(("switch", "delete_branch", "drop_stash", "stop_owner", "stop_member"), 2)
MOVES |= dict.fromkeys(("fetch", "push", "pull", "commit_without_a_hub", "come_back"), 1)


class Mark(NamedTuple):
    """One change of a picture. ``machine`` is the name of the machine that made it."""

    machine: str
    path: str
    step: str


def parse_marks(text):
    return {Mark(*line.split()[1:]) for line in text.splitlines() if line.startswith("mark ")}


class Machine(Host):
    """A user's machine. While it is down, its hub is stopped and its user does nothing."""

    is_up = True

    def sh(self, script):
        return self.done("sh", "-ec", script)

    def attempt(self, script):
        """Run a script that Git may decline, as after a conflict. Return true if it succeeds."""
        return self.run("sh", "-ec", script).code == 0

    def branches(self):
        names = self.sh("git for-each-ref --format='%(refname:short)' refs/heads").split()
        return [name for name in names if name != "main"]

    def marks_on_main(self):
        """The marks on main, as this machine has last fetched it."""
        return parse_marks(self.sh("git grep -h '' origin/main -- '*.png'"))

    def own_marks(self):
        """This machine's marks in its checkout, its stashes, and its local and pushed branches."""
        revisions = "$(git for-each-ref --format='%(objectname)'; git stash list --format=%H)"
        marks = parse_marks(self.sh(f"cat *.png; git grep -h '' {revisions} -- '*.png'"))
        return {mark for mark in marks if mark.machine == self.name}

    def is_clean(self):
        return not self.sh("git status --porcelain")


class Play:
    """One seeded play. The first machine owns the team. ``forge`` is the clone in which branches are merged."""

    def __init__(self, forge, machines, seed):
        self.random = random.Random(seed)
        self.forge, self.machines = forge, machines
        self.owner, *self.members = machines
        self.story = [f"seed {seed}"]
        self.counts = Counter()
        self.pictures = PICTURES
        # The marks whose merge no running machine had fetched at the last check of the claims.
        self.work = set()
        # The unmerged marks for which their machine must hold a claim.
        self.protected = set()
        # The marks that were made while the owner was down, and whose claim must follow.
        self.awaiting_owner = set()
        # The name of each claimed picture's holder: as the owner last listed them, and as each machine last heard.
        self.holders = {}
        self.known_holders = {machine: {} for machine in machines}
        # The names of the members that went down after the owner, and so could not report their last moves.
        self.unreported = set()

    def tell(self, *words):
        self.story.append(" ".join(words))

    def require(self, is_true, complaint):
        assert is_true, "\n".join([complaint, *self.story])

    def running(self):
        return [machine for machine in self.machines if machine.is_up]

    def change(self, machine):
        mark = Mark(machine.name, self.random.choice(self.pictures), str(len(self.story)))
        self.tell("  of", mark.path)
        with (machine.repo / mark.path).open("a") as picture:
            print("mark", *mark, file=picture)
        return mark

    def expect_claim_if_free(self, machine, mark):
        holder = self.known_holders[machine].get(mark.path, machine.name)
        if holder == machine.name:
            (self.protected if self.owner.is_up else self.awaiting_owner).add(mark)

    def save(self, machine):
        self.expect_claim_if_free(machine, self.change(machine))

    def commit(self, machine):
        mark = self.change(machine)
        ended = machine.git("commit", "-qm", f"step {mark.step}", mark.path)
        if ended.code:
            self.tell("  refused")
            self.counts["refused"] += 1
            holder = self.known_holders[machine].get(mark.path, machine.name)
            self.require("SCOPE_CONFLICT" in ended.text, ended.text)
            self.require(holder != machine.name, f"nobody else holds the file:\n{ended.text}")
        elif self.owner.is_up:
            self.counts["committed"] += 1
            rivals = [other for other in self.protected if other.path == mark.path and other.machine != mark.machine]
            self.require(not rivals, f"the commit passed although {rivals} is unmerged:\n{ended.text}")
            self.protected.add(mark)
        else:
            self.counts["committed in an outage"] += 1
            self.expect_claim_if_free(machine, mark)

    def commit_without_a_hub(self, member):
        """The hub has ended, and the commit's hook starts it again."""
        member.stop_hub()
        self.commit(member)

    def discard(self, machine):
        machine.sh("git restore .")

    def stash(self, machine):
        machine.sh("git stash -q")

    def pop_stash(self, machine):
        machine.sh("git stash pop -q || git reset -q --hard")

    def drop_stash(self, machine):
        machine.sh("git stash drop -q")

    def switch(self, machine):
        branch = self.random.choice(machine.branches())
        self.tell("  to", branch)
        machine.attempt(f"git switch -q {branch}")

    def new_branch(self, machine):
        self.fetch(machine)
        machine.attempt(f"git switch -q --no-track -c {machine.name}-{len(self.story)} origin/main")

    def delete_branch(self, machine):
        """Delete a branch that is not checked out. Sometimes its pushed copy stays."""
        branch = self.random.choice(machine.branches())
        self.tell("  named", branch)
        self.new_branch(machine)
        if machine.attempt(f"git branch -qD {branch}") and self.random.random() < 0.7:
            self.tell("  also on the forge")
            machine.attempt(f"git push -q origin :{branch}")

    def fetch(self, machine):
        machine.sh("git fetch -q --prune")

    def pull(self, machine):
        self.fetch(machine)
        machine.sh("git rebase -q origin/main || git rebase --abort")

    def push(self, machine):
        machine.attempt("git push -qfu origin HEAD")

    def merge(self, machine):
        """The machine pushes, and the forge merges any pushed branch, unless it conflicts. Then somebody fetches."""
        self.push(machine)
        self.forge.sh("git fetch -q --prune")
        branches = self.forge.sh("git branch -r --no-merged main --format='%(refname:short)'").split()
        if not branches:
            return
        branch, method = self.random.choice(branches), self.random.choice([*MERGES])
        if self.forge.attempt(MERGES[method].format(branch)):
            self.forge.sh(f"git push -q origin main :{branch.removeprefix('origin/')}")
            fetcher = self.random.choice(self.running())
            self.tell("  of", branch, "by", method, "is fetched by", fetcher.name)
            self.fetch(fetcher)
        else:
            self.forge.sh("git rebase --abort || true; git reset -q --hard; git switch -q main")

    def stop_owner(self, owner):
        self.counts["outages"] += 1
        owner.is_up = False
        owner.stop_hub()

    def stop_member(self, member):
        self.counts["outages"] += 1
        member.is_up = False
        member.stop_hub()
        if not self.owner.is_up:
            self.unreported.add(member.name)

    def come_back(self, machine):
        machine.is_up = True
        settle(machine)

    def possible_moves(self, machine):
        """Leave out the moves that would do nothing, and keep one machine running."""
        if not machine.is_up:
            return ["come_back"]
        impossible = {"come_back"}
        impossible |= {"stop_member", "commit_without_a_hub"} if machine is self.owner else {"stop_owner"}
        impossible |= {"discard", "stash"} if machine.is_clean() else {"pop_stash", "pull"}
        if not machine.sh("git stash list"):
            impossible |= {"pop_stash", "drop_stash"}
        if not machine.sh("git rev-list origin/main..HEAD"):
            impossible |= {"merge", "push"}
        if len(self.running()) == 1:
            impossible |= {"stop_owner", "stop_member"}
        return [move for move in MOVES if move not in impossible]

    def reconnect(self):
        """Wait until each running member is connected to the owner."""

        def connected():
            peers = self.owner.synapse("team", "status", "--json").json()["peers"]
            return {peer["id"] for peer in peers if peer["connected"]}

        members = [member for member in self.members if member.is_up]
        for member in members:
            self.unreported.discard(member.name)
            if member.name not in connected():
                heard(member)
        until(lambda: connected() >= {member.name for member in members})

    def read_holders(self):
        holders = {}
        for claim in hub_client.claims(self.owner.env):
            if claim["status"] == "revoked":
                continue
            machine, slash, _ = claim["owner"].partition("/")
            holders |= dict.fromkeys(claim["paths"], machine if slash else self.owner.name)
        return holders

    def faults(self, work, contested):
        """Compare the claims with ``work``, the marks whose merge no running machine has fetched.

        Somebody must hold each path in ``contested``.
        """
        holders = self.holders
        found = [f"{mark} is not claimed" for mark in self.protected if holders.get(mark.path) != mark.machine]
        found += [f"nobody has claimed {path}" for path in contested - holders.keys()]
        changed = {(mark.machine, mark.path) for mark in work}
        for path, holder in holders.items():
            if (holder, path) not in changed and holder not in self.unreported:
                found.append(f"{holder}'s claim on {path} has outlived its work")
        return found

    def follow_up_outage(self, work):
        """Expect a claim for each change from the owner's outage. Return the free paths that several machines want."""
        contested = set()
        running = {machine.name for machine in self.running()}
        for mark in [mark for mark in self.awaiting_owner if mark.machine in running]:
            self.awaiting_owner.remove(mark)
            contenders = {other.machine for other in work if other.path == mark.path}
            contenders.add(self.holders.get(mark.path, mark.machine))
            if contenders == {mark.machine}:
                self.counts["claimed after an outage"] += 1
                self.protected.add(mark)
            elif mark.path not in self.holders:
                contested.add(mark.path)
        return contested

    def check(self):
        """Let the hubs act on the last move, and check the owner's claims with the oracle."""
        marks = {*machine.own_marks() for machine in self.machines}
        merged = self.forge.marks_on_main()
        unmerged = marks - merged
        self.protected &= unmerged
        self.awaiting_owner &= unmerged
        if not self.owner.is_up:
            settle(*self.running())
            return
        work = marks - {*machine.marks_on_main() for machine in self.running()}
        self.reconnect()
        contested = self.follow_up_outage(work)
        before = self.holders

        def agrees():
            settle(*self.running(), *self.running())
            self.holders = self.read_holders()
            return not self.faults(work, contested)

        try:
            until(agrees)
        except AssertionError as error:
            self.require(False, "\n".join([str(error), *self.faults(work, contested)]))
        settle(*self.running())
        just_merged = {(mark.path, mark.machine) for mark in (self.work - work) & merged}
        for claim in before.items() - self.holders.items():
            self.counts["freed by a merge" if claim in just_merged else "freed otherwise"] += 1
        self.work = work
        self.known_holders |= dict.fromkeys(self.running(), self.holders)

    def give_up_all_work(self):
        self.tell("all come back, and give up their work")
        for machine in self.machines:
            if not machine.is_up:
                self.come_back(machine)
        self.check()
        for machine in self.machines:
            machine.sh("git reset -q --hard; git stash clear; git switch -q main")
            machine.done("git", "branch", "-qD", *machine.branches())
        self.forge.sh("git push -q --prune origin 'refs/heads/*:refs/heads/*'")
        for machine in self.machines:
            self.fetch(machine)
        self.check()

    def play(self, machine, move):
        self.tell(machine.name, move)
        getattr(self, move)(machine)
        self.check()

    def open(self):
        """Let two machines contend for one picture, so that even a short play has a refusal and freed claims."""
        first, second = self.random.sample(self.machines, 2)
        self.pictures = PICTURES[:1]
        self.play(first, "commit")
        self.play(second, "commit")
        self.play(first, "merge")
        self.play(second, "save")
        self.play(second, "discard")
        self.pictures = PICTURES

    def run(self):
        self.open()
        for _ in range(STEPS):
            machine = self.random.choice(self.machines)
            moves = self.possible_moves(machine)
            (move,) = self.random.choices(moves, [MOVES[move] for move in moves])
            self.play(machine, move)
        # The claims that the clean-up ends would prove nothing about the play.
        counts = self.counts.copy()
        self.give_up_all_work()
        self.require(not self.holders, f"{self.holders} remain")
        return counts


@pytest.fixture
def forge(box, tmp_path):
    """A clone without the guard. Its origin has the lockable pictures."""
    with Machine(tmp_path, "forge") as forge:
        forge.done("git", "clone", "-q", origin(box), ".")
        forge.write(".gitattributes", "*.png lockable\n")
        for path in PICTURES:
            forge.write(path, f"{path}\n")
        forge.sh("git add .; git commit -qm pictures; git push -q")
        yield forge


@pytest.fixture
def machines(forge, tmp_path):
    """The team's owner and two members, each on a branch of its own."""
    upstream = forge.sh("git remote get-url origin").strip()
    with ExitStack() as stack:
        owner, *members = team = [stack.enter_context(Machine(tmp_path, name)) for name in ("ana", "bob", "cyd")]
        for machine in team:
            machine.clone(upstream)
            machine.sh(f"git switch -qc {machine.name}-0")
        start_team(owner, "--edits", "warn")
        for member in members:
            assert join(member, *invite(owner)).code == 0
        settle(*team)
        yield team


@pytest.mark.hub
@pytest.mark.parametrize("seed", variants(range(20), short=[0, 1]))
def test_one_machine_at_a_time_commits_a_lockable_file_and_no_claim_outlives_its_work(forge, machines, seed):
    play = Play(forge, machines, seed)
    counts = play.run()
    print(*play.story, dict(counts), sep="\n")
    assert counts["refused"] and counts["freed by a merge"] and counts["freed otherwise"], counts
