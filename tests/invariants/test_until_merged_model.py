"""Random plays around a claim that lasts until the merge: it never ends while the base lacks its work.

Each piece of work is a mark: a changed line that is unique, or a deleted file. The oracle only looks for marks in the
files of main. It knows nothing of commits, merges or reports.
"""

import random

from tests.faults.scale import LONG
from tests.hub.guard.claims import claimed_clones
from tests.hub.guard.claims.claimed_clones import MERGES

PLAYS, STEPS = (200 if LONG else 12), 12
DELETABLE = ("src/b.txt", "src/c.txt")
# How often each move is chosen.
MOVES = {"commit": 4, "push": 4, "merge": 6, "revert": 3, "fetch": 4, "bob_fetches": 4, "new_branch": 2}
MOVES |= dict.fromkeys(("delete_file", "delete_branch", "pull", "rebase", "switch", "colleague_commits"), 1)


class Play:
    def __init__(self, root, seed):
        self.random = random.Random(seed)
        self.forge, self.holder, self.bob = claimed_clones.make(root)
        self.lines = iter(range(5, 200, 10))
        self.branch, self.branches, self.story = "work", ["work"], [seed]
        # The marks that main has had at each moment, and the moment of each clone's last fetch.
        self.mains = [set()]
        self.fetched = {self.holder: 0, self.bob: 0}
        # The holder's marks, until the holder has seen main get them.
        self.owed = set()
        self.has_worked = False
        # The commit of main before the last merge, unless main has moved on.
        self.before_merge = ""
        # What the holder owed and had fetched at its last report. Its laptop may be closed since.
        self.reported = set(), 0

    def marks(self, clone, revision):
        files = clone.sh(f"git ls-tree -r --name-only {revision}").split()
        lines = clone.sh(f"git show {revision}:src/a.txt").splitlines()
        return {line for line in lines if line.startswith("changed")} | {*DELETABLE}.difference(files)

    def on_branch(self, script):
        """Run a command that moves the holder's branch. Give up after a conflict."""
        if self.holder.sh(f"git switch -q {self.branch} && {script}", check=False) is None:
            self.holder.sh("git rebase --abort || git reset -q --hard")

    def add(self, mark):
        # A holder who has fetched the merge of a mark, and its revert, may go on with something else instead.
        self.owed -= set().union(*self.mains[: self.fetched[self.holder] + 1])
        self.owed.add(mark)
        self.has_worked = True

    def commit(self):
        self.on_branch("true")
        self.holder.change(line := next(self.lines))
        self.add(f"changed {line}")

    def delete_file(self):
        path = self.random.choice(DELETABLE)
        is_new = path not in self.owed.union(*self.mains)
        if is_new and self.holder.sh(f"git switch -q {self.branch} && git rm -q {path} && git commit -qm gone") == "":
            self.add(path)

    def push(self):
        was_pushed = self.forge.sh(f"git rev-parse -q --verify {self.branch}", check=False)
        before = self.marks(self.forge, self.branch) if was_pushed else set()
        self.on_branch("git push -qfu origin HEAD")
        # A rebase drops a commit that main has merged and reverted. The push then withdraws that work.
        self.owed -= before - self.marks(self.forge, self.branch)

    def fetch(self, clone=None):
        clone = clone or self.holder
        clone.sh("git fetch -q --prune")
        self.fetched[clone] = len(self.mains) - 1

    def bob_fetches(self):
        self.fetch(self.bob)

    def pull(self):
        self.fetch()
        self.on_branch("git merge -q --no-edit origin/main")

    def rebase(self):
        self.fetch()
        self.on_branch("git rebase -q origin/main")

    def switch(self):
        self.fetch()
        self.holder.sh("git switch -q main && git merge -q --ff-only origin/main")

    def new_branch(self):
        self.branch = f"work{len(self.story)}"
        self.branches.append(self.branch)
        self.holder.sh(f"git switch -q --no-track -c {self.branch} origin/main")

    def delete_branch(self):
        deleted = self.branches.pop()
        self.new_branch()
        self.holder.sh(f"git branch -qD {deleted}")
        self.forge.sh(f"git branch -qD {deleted}", check=False)

    def on_main(self, script):
        is_done = self.forge.sh(script, check=False) is not None
        self.forge.sh("git rebase --abort || true; git reset -q --hard && git switch -q main")
        self.mains.append(self.marks(self.forge, "main"))
        return is_done

    def merge(self, branch=None):
        before = self.forge.sh("git rev-parse main").strip()
        if self.on_main(self.random.choice([*MERGES.values()]).format(branch or self.random.choice(self.branches))):
            self.before_merge = before
        # Several things may happen before any hub looks.
        if branch is None:
            self.random.choice([self.revert, self.bob_fetches, self.commit_after_merge])()

    def commit_after_merge(self):
        self.bob_fetches()
        self.commit()

    def revert(self):
        if self.before_merge:
            self.on_main(f"git diff main {self.before_merge} | git apply --index && git commit -qm revert")
            self.before_merge = ""

    def colleague_commits(self):
        self.forge.change(next(self.lines), self.random.choice(["src/a.txt", "other.txt"]), "theirs")
        self.on_main("true")
        self.before_merge = ""

    def has_ended(self, *, is_awake):
        """Let the hubs look, and check their proofs with the oracle."""
        if is_awake:
            moment = self.fetched[self.holder]
            if self.holder.look():
                assert self.has_worked, self.story
                assert self.owed <= self.mains[moment], self.story
                return True
            self.owed -= self.mains[moment]
            self.reported = set(self.owed), moment
        if not (self.holder.report and self.bob.proves(self.holder.report)):
            return False
        owed, moment = self.reported
        assert owed, self.story
        assert owed <= self.mains[max(moment, self.fetched[self.bob])], self.story
        return True

    def run(self):
        """Return true if the claim ends."""
        for move in ["commit", "push", *self.random.choices([*MOVES], [*MOVES.values()], k=STEPS)]:
            self.story.append(move)
            owed = set(self.owed)
            getattr(self, move)()
            # A hook wakes the holder's hub at each commit.
            if self.has_ended(is_awake=not self.owed <= owed or self.random.random() < 0.6):
                return True
        for branch in self.branches:
            self.branch = branch
            self.push()
            self.merge(self.branch)
        self.fetch()
        return self.has_ended(is_awake=True)


def test_no_claim_ends_while_the_base_lacks_its_work(tmp_path):
    ended = [Play(tmp_path / str(seed), seed).run() for seed in range(PLAYS)]
    assert sum(ended) >= PLAYS / 2
