"""Random plays around lockable files, on three machines with real Git, hooks and hubs.

After each move, everybody fetches and the hubs settle. Then the claims and the alerts must be as the `Oracle` says.
"""

import random
from collections import Counter
from contextlib import ExitStack

import pytest

from synapse_git.client import hub_client
from synapse_git.views import claim_alerts
from tests.faults.scale import times, variants
from tests.hub.guard.claims.claimed_clones import MERGES
from tests.hub.team.hosts import Host, heard, invite, join, origin, start_team
from tests.invariants.lockable_oracle import Oracle, Version, versions_in
from tests.support.waiting import settle

PICTURES = ("boat.png", "dock.png", "gull.png")
FIRST_VERSIONS = [Version("nobody", path, "0") for path in PICTURES]
STEPS = times(20, 50)
# How often each move is chosen, if it is possible.
MOVES = {"commit": 14, "push": 14, "go_on": 10, "save": 10, "merge": 4, "pop_stash": 4, "stash": 3, "discard": 3}
MOVES |= dict.fromkeys(("new_branch", "switch", "delete_branch", "pull"), 2)
MOVES |= dict.fromkeys(("drop_stash", "close", "save_without_a_hub", "save_without_the_owner"), 1)


class Machine(Host):
    def sh(self, script):
        return self.done("sh", "-ec", script)

    def attempt(self, script):
        """Run a script that Git may decline, as after a conflict. Return true if it succeeds."""
        return self.run("sh", "-ec", script).code == 0

    def branches(self):
        return self.sh("git for-each-ref --format='%(refname:short)' 'refs/heads/*-*'").split()

    def changed(self, revisions="HEAD"):
        return self.sh(f"git diff --name-only {revisions}").split()

    def versions_at(self, revision, path="*.png"):
        return versions_in(self.sh(f"git grep -ah '' {revision} -- '{path}'"))

    def fetch_and_list_versions(self):
        """List the versions in the checkout, in the tips of all branches, and in each stash's own changes."""
        script = """
        git fetch -q --prune; cat *.png
        git grep -ah '' $(git for-each-ref --format='%(objectname)' refs/heads refs/remotes) -- '*.png'
        for stash in $(git stash list --format=%H); do git diff --text $stash^ $stash | grep -a '^+'; done
        """
        return versions_in(self.sh(script))


class Play:
    """One seeded play. The first machine owns the team. ``forge`` is the clone in which branches are merged."""

    def __init__(self, forge, machines, seed):
        self.random = random.Random(seed)
        self.forge, self.machines = forge, machines
        self.owner, *self.members = machines
        self.oracle = Oracle(FIRST_VERSIONS)
        self.story = [f"seed {seed}"]
        self.counts = Counter()
        # The name of each claimed picture's holder, as the owner last listed them.
        self.holders = {}
        # The branches on the forge, each with the machine that has pushed it.
        self.pushed = {}

    def tell(self, *words):
        self.story.append(" ".join(words))

    def require(self, is_true, complaint):
        assert is_true, "\n".join([complaint, *self.story])

    # ---- the moves ----

    def save(self, machine, path=None):
        # People mostly keep off the files of others.
        weights = [5 if self.holders.get(picture, machine.name) == machine.name else 1 for picture in PICTURES]
        version = Version(machine.name, path or self.random.choices(PICTURES, weights)[0], str(len(self.story)))
        self.tell("  saves", *version[1:])
        self.oracle.saved(version, *machine.versions_at("HEAD", version.path))
        machine.write(version.path, str(version))

    def save_without_a_hub(self, machine):
        machine.stop_hub()
        self.save(machine)
        self.restart(machine)

    def save_without_the_owner(self, _machine):
        self.owner.stop_hub()
        for member in self.members:
            self.save(member)
        self.restart(self.owner)

    def restart(self, machine):
        machine.done("synapse-git", "hub", "start")
        for member in self.members if machine is self.owner else ():
            heard(member)

    def go_on(self, machine):
        """Start a branch from a colleague's pushed one, and change one of its pictures."""
        branch = self.random.choice([branch for branch, pusher in self.pushed.items() if pusher is not machine])
        self.tell("  from", branch)
        self.new_branch(machine, f"origin/{branch}")
        self.save(machine, self.random.choice(machine.changed("origin/main...HEAD") or PICTURES))

    def commit(self, machine):
        is_held = any(self.holders.get(path, machine.name) != machine.name for path in machine.changed())
        ended = machine.git("commit", "-qam", f"step {len(self.story)}")
        self.require(bool(ended.code) == is_held, f"the commit must be refused only for a held file:\n{ended.text}")
        self.counts["refused" if is_held else "committed"] += 1

    def discard(self, machine):
        machine.sh("git reset -q --hard")

    def stash(self, machine):
        machine.sh("git stash -q")

    def pop_stash(self, machine):
        machine.sh("git stash pop -q || git reset -q --hard")

    def drop_stash(self, machine):
        machine.sh("git stash drop -q")

    def new_branch(self, machine, start="origin/main"):
        machine.attempt(f"git switch -q --no-track -c {machine.name}-{len(self.story)} {start}")

    def switch(self, machine):
        branch = self.random.choice(machine.branches())
        self.tell("  to", branch)
        machine.attempt(f"git switch -q {branch}")

    def delete_branch(self, machine):
        """Delete a branch, unless it is checked out. Its pushed copy stays."""
        branch = self.random.choice(machine.branches())
        self.tell("  named", branch)
        machine.attempt(f"git branch -qD {branch}")

    def pull(self, machine):
        machine.sh("git rebase -q origin/main || git rebase --abort")

    def push(self, machine):
        machine.sh("git push -qfu origin HEAD")
        self.pushed[machine.sh("git branch --show-current").strip()] = machine

    def merge(self, _machine):
        """The forge merges a pushed branch and deletes it, unless it conflicts."""
        branch, method = self.random.choice([*self.pushed]), self.random.choice([*MERGES])
        self.tell("  of", branch, "by", method)
        self.forge.sh("git fetch -q --prune")
        if not self.forge.attempt(MERGES[method].format(f"origin/{branch}")):
            self.tell("  conflicts")
            self.forge.sh("git rebase --abort || true; git reset -q --hard; git switch -q main")
            return
        self.forge.sh(f"git push -q origin main :{branch}")
        del self.pushed[branch]
        self.oracle.arrived(self.forge.versions_at("main"))

    def close(self, _machine):
        branch = self.random.choice([*self.pushed])
        self.tell("  of", branch)
        self.forge.sh(f"git push -q origin :{branch}")
        del self.pushed[branch]

    def give_up_all(self, machine):
        machine.sh("git reset -q --hard; git stash clear; git switch -q main")
        machine.done("git", "branch", "-qD", *machine.branches())
        self.forge.sh("git push -q --prune origin 'refs/heads/*:refs/heads/*'")

    def possible_moves(self, machine):
        """Leave out the moves that would do nothing."""
        impossible = {"pop_stash", "pull", "go_on"} if machine.changed() else {"commit", "discard", "stash"}
        if not machine.sh("git stash list"):
            impossible |= {"pop_stash", "drop_stash"}
        if not machine.sh(f"git rev-list HEAD --not origin/main --remotes='origin/{machine.name}-*'"):
            impossible.add("push")
        if not self.pushed:
            impossible |= {"merge", "close"}
        if set(self.pushed.values()) <= {machine}:
            impossible.add("go_on")
        return [move for move in MOVES if move not in impossible]

    # ---- the check ----

    def read_holders(self):
        holders = {}
        for claim in hub_client.claims(self.owner.env):
            machine, slash, _ = claim["owner"].partition("/")
            name = machine if slash else self.owner.name
            for path in claim["paths"] if claim["status"] != "revoked" else ():
                self.require(holders.setdefault(path, name) == name, f"{path} has two holders")
        return holders

    def check(self):
        oracle = self.oracle
        oracle.present = {machine.name: machine.fetch_and_list_versions() for machine in self.machines}
        settle(*self.machines)
        before, self.holders = self.holders, self.read_holders()
        self.tell("  held:", str(self.holders))
        alerts = {machine.name: claim_alerts.read(machine.env) for machine in self.machines}
        for path in PICTURES:
            holder, possible = self.holders.get(path), oracle.possible_holders(path, before.get(path))
            self.require(holder in (possible or {None}), f"{path} is held by {holder}, and not by one of {possible}")
            for name in alerts:
                shown = [alert.problem for alert in alerts[name] if alert.path == path]
                if oracle.needs_alert(name, path, holder):
                    self.counts["alerts"] += 1
                    self.require(shown, f"{name} has no alert for {path}")
                elif not oracle.has_rivals(name, path):
                    self.require(not shown, f"{name} has a needless alert for {path}: {shown}")
            if path in before and holder != before[path]:
                self.counts[
                    "taken over" if oracle.change(before[path], path) else "passed on" if holder else "freed"
                ] += 1

    def play(self, machine, move, *arguments):
        self.tell(machine.name, move)
        getattr(self, move)(machine, *arguments)
        self.check()

    def open(self):
        """Let all machines want one picture, so that even a short play has a refusal, a takeover and a return."""
        first, second, third = self.random.sample(self.machines, 3)
        self.play(first, "save", PICTURES[0])
        self.play(third, "save", PICTURES[0])
        self.play(third, "commit")
        self.play(first, "commit")
        self.play(first, "push")
        self.play(second, "go_on")
        self.play(second, "discard")
        self.require(self.holders == {PICTURES[0]: first.name}, "the picture has not returned")
        self.play(second, "go_on")
        self.play(second, "commit")
        self.play(second, "push")

    def run(self):
        self.open()
        for _ in range(STEPS):
            machine = self.random.choice(self.machines)
            moves = self.possible_moves(machine)
            (move,) = self.random.choices(moves, [MOVES[move] for move in moves])
            self.play(machine, move)
        for machine in self.machines:
            self.play(machine, "give_up_all")


@pytest.fixture
def forge(box, tmp_path):
    """A clone without the guard. Its origin has the lockable pictures."""
    with Machine(tmp_path, "forge") as forge:
        forge.done("git", "clone", "-q", origin(box), ".")
        forge.write(".gitattributes", "*.png lockable\n")
        for version in FIRST_VERSIONS:
            forge.write(version.path, str(version))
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
def test_inv_lk_1_one_machine_with_a_change_holds_a_file_and_the_others_are_warned(forge, machines, seed):
    play = Play(forge, machines, seed)
    play.run()
    print(*play.story, dict(play.counts), sep="\n")
    assert not play.holders
    assert all(play.counts[what] for what in ("refused", "taken over", "passed on", "freed", "alerts")), play.counts
