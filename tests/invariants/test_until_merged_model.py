"""Random plays around a claim that lasts until the merge: it never ends while the base lacks its work.

Each piece of work is a mark: a changed line that is unique, or a deleted file. The oracle only looks for marks in the
files of main. It knows nothing of commits, merges or reports.

`Play` calls the proofs directly. `TeamPlay` has real hubs and hooks, which is slower, and also hands the claim on.
"""

import random

import pytest

from synapse_git.client import hub_client
from tests.faults.scale import LONG, long_only
from tests.hub.guard.claims import claimed_clones
from tests.hub.guard.claims.claimed_clones import MERGES, Clone
from tests.hub.team.hosts import Host, join, start_team
from tests.support.waiting import settle, until

PLAYS, STEPS = (200 if LONG else 12), 12
DELETABLE = ("src/b.txt", "src/c.txt")
# How often each move is chosen.
MOVES = {"commit": 4, "push": 4, "merge": 6, "revert": 3, "fetch": 4, "bob_fetches": 4, "new_branch": 2}
MOVES |= dict.fromkeys(("delete_file", "delete_branch", "pull", "rebase", "switch", "colleague_commits"), 1)
MOVES |= dict.fromkeys(("cherry_pick", "revert_any", "failed_push", "reuse_name"), 2)
MOVES |= dict.fromkeys(("copy_commit", "colleague_reuses_name"), 1)


class Play:
    moves, proposal = MOVES, ("commit", "push")

    def __init__(self, clones, seed):
        self.random = random.Random(seed)
        self.forge, self.holder, self.bob = clones
        self.lines = iter(range(3, 200, 6))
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

    def tip(self, clone, branch):
        return (clone.sh(f"git rev-parse -q --verify {branch}", check=False) or "").strip()

    def pushed_marks(self, branch):
        return self.marks(self.forge, branch) if self.tip(self.forge, branch) else set()

    def announce(self):
        """Tell the holder's hub of a push, as the pre-push hook does."""
        old, new = self.tip(self.forge, self.branch), self.tip(self.holder, self.branch)
        self.holder.work.pushes[self.branch] = self.holder.branches().push(
            f"refs/heads/{self.branch}", self.branch, old, new
        )

    def push(self, options=""):
        # A rebase drops a commit that main has merged and reverted. The push then withdraws that work.
        self.owed -= self.pushed_marks(self.branch) - self.marks(self.holder, self.branch)
        self.announce()
        self.on_branch(f"git push -qfu {options} origin HEAD")

    def failed_push(self):
        self.push("--receive-pack='git -c receive.maxInputSize=1 receive-pack'")

    def any_commit(self, clone, revisions):
        commits = (clone.sh(f"git rev-list --topo-order --min-parents=1 {revisions}", check=False) or "").split()
        return self.random.choice(commits or ["none"])

    def copy_commit(self):
        """The holder proposes one of her commits by itself, on a new branch."""
        commit = self.any_commit(self.holder, f"origin/main..{self.branch}")
        self.new_branch()
        self.on_branch(f"git cherry-pick --signoff {commit}")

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

    def reuse_name(self):
        """The holder deletes her branch, and starts afresh under its name. She thus gives up what main lacks of it."""
        self.fetch()
        self.owed -= self.marks(self.holder, self.branch) | self.pushed_marks(self.branch)
        self.forge.sh(f"git branch -qD {self.branch}", check=False)
        self.holder.sh(f"git switch -q --no-track -C {self.branch} origin/main")
        self.commit_at_once()

    def colleague_reuses_name(self):
        """A colleague's branch gets the name of the holder's, which was closed. Only his is merged."""
        name = self.branches.pop()
        self.new_branch()
        self.forge.sh(f"git switch -qC {name} main")
        self.forge.change(next(self.lines), text="theirs")
        self.forge.sh("git switch -q main")
        self.merge(name)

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
            self.random.choice([self.revert, self.revert_any, self.bob_fetches, self.commit_at_once])()

    def commit_at_once(self):
        self.bob_fetches()
        self.commit()

    def revert(self):
        if self.before_merge:
            self.on_main(f"git diff main {self.before_merge} | git apply --index && git commit -qm revert")
            self.before_merge = ""

    def cherry_pick(self):
        """Main gets a single commit of a pushed branch."""
        commit = self.any_commit(self.forge, f"main..{self.random.choice(self.branches)}")
        # Without -x, the copy would be the very same commit if it were made within the same second.
        self.on_main(f"git cherry-pick -x {commit}")
        self.before_merge = ""

    def revert_any(self):
        """Main reverts a merge, one commit of a merged branch, or a revert, however long ago that was."""
        self.on_main(f"git revert --no-edit -m 1 {self.any_commit(self.forge, 'main')}")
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
                assert self.has_worked, str(self.story)
                assert self.owed <= self.mains[moment], str(self.story)
                return True
            self.owed -= self.mains[moment]
            self.reported = set(self.owed), moment
        if not (self.holder.report and self.bob.proves(self.holder.report)):
            return False
        owed, moment = self.reported
        fetched = self.mains[max(moment, self.fetched[self.bob])]
        # A mark that the holder has seen on main is no longer owed. After a revert, main may get it once more.
        assert owed or fetched - self.mains[moment], str(self.story)
        assert owed <= fetched, str(self.story)
        return True

    def run(self):
        """Return true if the claim ends."""
        opening = self.random.choice([self.proposal, ("commit", *self.proposal)])
        for move in [*opening, *self.random.choices([*self.moves], [*self.moves.values()], k=STEPS)]:
            self.story.append(move)
            owed = set(self.owed)
            getattr(self, move)()
            # A hook wakes the holder's hub at each commit.
            if self.has_ended(is_awake=not self.owed <= owed or self.random.random() < 0.6):
                return True
        for branch in self.branches:
            self.branch = branch
            if self.tip(self.holder, branch):
                self.push()
            self.merge(branch)
        self.fetch()
        return self.has_ended(is_awake=True)


class Member(Clone):
    """A clone whose commands run as the agent ana of ``host``, with the real hooks."""

    def __init__(self, host, root):
        super().__init__(root)
        self.host, host.cwd = host, root
        host.done("synapse-git", "install")

    def sh(self, script, *, check=True):
        ended = self.host.run("sh", "-ec", script, agent="ana")
        assert not (check and ended.code), ended.text
        return None if ended.code else ended.out


class TeamPlay(Play):
    moves, proposal = MOVES | {"hand_off": 3}, ("commit", "push", "hand_off")

    def __init__(self, root, hosts, seed):
        forge, *clones = claimed_clones.make(root)
        super().__init__([forge, *(Member(host, clone.root) for host, clone in zip(hosts, clones, strict=True))], seed)
        self.owner, member = self.random.sample(hosts, 2)
        assert join(member, *start_team(self.owner, "--edits", "warn")).code == 0
        self.holder.sh("synapse-git claim src -t basket --until-merged")
        # After a handoff, until the recipient has work of her own.
        self.givers_branch = ""

    def announce(self):
        """The real hook does that."""

    def commit(self):
        if self.givers_branch and self.random.random() < 0.5:
            self.on_branch(f"git reset -q --hard origin/{self.givers_branch}")
        super().commit()

    def add(self, mark):
        # The giver's work counts only until the recipient has work of her own, which may be built on it.
        if self.givers_branch:
            self.owed &= self.marks(self.holder, self.branch)
        self.givers_branch = ""
        super().add(mark)
        # A hub learns of a commit by polling. Until it has reported that, a merge of the earlier work ends the claim.
        until(lambda: self.branch in self.claim(self.holder.host).get("kept_by", {}).get("branches", ()))
        until(lambda: self.claim(self.owner)["report"]["has_further_work"])

    def claim(self, host):
        (only,) = hub_client.claims(host.env)
        return only

    def commit_at_once(self):
        """The hubs are always awake, so `run` must get to look between the fetch and the commit."""

    def hand_off(self):
        giver, self.givers_branch = self.holder, self.branch
        giver.sh(f"synapse-git handoff {self.bob.host.name}/ana -t basket && git switch -q main")
        self.owed &= {*self.pushed_marks(branch) for branch in self.branches}
        self.holder, self.bob = self.bob, giver
        self.fetch()
        self.new_branch()

    def has_ended(self, *, is_awake):
        settle(self.holder.host, self.owner, self.bob.host, self.owner)
        if any(not claim.get("merged") for claim in hub_client.claims(self.owner.env)):
            self.owed -= self.mains[self.fetched[self.holder]]
            return False
        assert any(self.owed <= self.mains[moment] for moment in self.fetched.values()), str(self.story)
        return True


def test_no_claim_ends_while_the_base_lacks_its_work(tmp_path):
    ended = [Play(claimed_clones.make(tmp_path / str(seed)), seed).run() for seed in range(PLAYS)]
    assert sum(ended) >= PLAYS / 2


@long_only
@pytest.mark.hub
@pytest.mark.parametrize("seed", range(30))
def test_no_claim_ends_early_in_a_team_that_hands_it_on(tmp_path, seed):
    with Host(tmp_path, "a") as a, Host(tmp_path, "b") as b:
        play = TeamPlay(tmp_path / "git", [a, b], seed)
        play.run()
    assert "hand_off" in play.story
