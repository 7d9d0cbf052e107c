"""After ``HEAD`` has moved: record who made the commits, release finished claims, and notify other agents.

No hook runs after a commit, so the reflog of ``HEAD`` is polled.
"""

from __future__ import annotations

import asyncio
import logging
import os
import threading
import time
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from itertools import groupby
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base import files, repo_paths, texts
from synapse_git.base.constants import AUTOMATIC, CLIENT_DEADLINE_SECONDS, LANDING
from synapse_git.base.errors import SynapseError
from synapse_git.base.repo_paths import from_wire
from synapse_git.history.writers import names
from synapse_git.repo import checkout, checkout_ids, git, guard_settings, refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.checkouts import changed_paths
from synapse_hub.checkouts.changed_paths import Paths
from synapse_hub.checkouts.head_moves import HeadMoves, Move
from synapse_hub.core import path_index
from synapse_hub.core.activity import Activity
from synapse_hub.core.claim import Claim, comparable, tree_key
from synapse_hub.core.commands import EndFinished, RecordEvent, ReleaseClaim
from synapse_hub.core.events import made_from
from synapse_hub.core.verdict import Question
from synapse_hub.guard.claims.judge import Author, Judge
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.work.authorship import Authorship
from synapse_hub.guard.work.git_operation import in_steps, index_lags
from synapse_hub.guard.work.work_owners import WorkOwners
from synapse_hub.service.callers import of_user
from synapse_hub.service.verdicts import Trial
from synapse_hub.threads import in_own_thread
from synapse_hub.writer import Answered

# Delays between the polls for an allowed commit. If its editor stays open for longer, the periodic poll finds it.
_LOOKS_S = (0.05, 0.1, 0.2, 0.4, 1.0, 2.0)
# A worktree that was renamed, and not by Git, is found again at the next command in it.
_MOVED_S = 5.0
_FULL_POLL_S = 20.0

log = logging.getLogger("synapse_hub")


class Expected(NamedTuple):
    """Who may commit next. ``paths``: the staged files, None if the hook did not need to list them."""

    author: Author
    paths: Sequence[str] | None


class AfterCommit:
    """One lock for each checkout serializes the polls."""

    def __init__(self, judge: Judge, sessions: Sessions, work: WorkOwners, authorship: Authorship) -> None:
        self._authorship = authorship
        self._judge = judge
        self._services = judge.services
        self._sessions = sessions
        self._work = work
        self._heads = HeadMoves()
        self._turns: defaultdict[str, threading.Lock] = defaultdict(threading.Lock)
        # By git dir, and by the length that the log of HEAD had when a hook asked.
        self._expected: defaultdict[str, dict[int, Expected]] = defaultdict(dict)
        # By git dir, how many polls have not found the expected commit.
        self._looks: dict[str, int] = {}
        # Trees whose periodic poll is running, or hangs.
        self._looked_at = set[str]()
        # When each worktree's directory was first found missing.
        self._missing: dict[str, float] = {}
        # By tree, where the last poll found HEAD unmoved: the git dir, and its `_cheap_stamp` then.
        self._resting: dict[str, tuple[str, object]] = {}

    def expect(self, here: Checkout, author: Author, paths: Sequence[str] | None = None) -> None:
        """``author`` may commit ``paths`` in ``here`` now. Start polling for that commit."""
        self._expected[here.git_dir][self._heads.log_size(here.git_dir)] = Expected(author, paths)
        self._judge.start(self._look_soon(here))

    async def _look_soon(self, here: Checkout) -> None:
        looking, self._looks[here.git_dir] = here.git_dir in self._looks, 0
        if looking:
            return  # the running task restarts its delays
        try:
            while (number := self._looks[here.git_dir]) < len(_LOOKS_S):
                self._looks[here.git_dir] = number + 1
                await asyncio.sleep(_LOOKS_S[number])
                if await in_own_thread(self.look, here) and self._looks[here.git_dir]:
                    return  # and nothing else is expected meanwhile
        finally:
            del self._looks[here.git_dir]

    def look_everywhere(self) -> None:
        """The regular look, at every checkout in which somebody holds something.

        One whose disk does not answer is passed over from then on, until it does.
        """
        state = self._services.hub.state
        for tree, entry in state.worktrees.items():
            if ("", tree) not in state.trees or tree in self._looked_at:
                continue
            self._looked_at.add(tree)
            root = os.fsdecode(repo_paths.to_bytes(from_wire(entry.root)))
            # It may be gone, or cannot be read now.
            with suppress(SynapseError, OSError):
                self._poll(tree, root, entry.repository)
            self._looked_at.discard(tree)

    def _poll(self, tree: str, root: str, common_dir: str) -> None:
        resting = self._resting.pop(tree, None)
        if resting and resting[1] == _cheap_stamp(root, resting[0]):
            self._resting[tree] = resting
            return
        if self._is_removed(tree, root, common_dir):
            self._end_all(tree)
        git_dir = checkout.at(root)
        stamp = _cheap_stamp(root, git_dir)
        self._services.checkouts.branches[tree] = checkout.branch(git_dir)
        if not self._heads.stand_still(git_dir):
            self.look(self._judge.opened(checkout.around_hook(root, git.scrubbed(os.environ))))
        elif tree not in self._missing and not refs.uses_reftable(git_dir):
            self._resting[tree] = git_dir, stamp

    def _is_removed(self, tree: str, root: str, common_dir: str) -> bool:
        """Is it a worktree that its repository does not know any more, or that is gone since a while?"""
        if os.path.lexists(root + "/.git") or not os.path.isdir(common_dir):
            self._missing.pop(tree, None)
            return False
        since = self._missing.setdefault(tree, time.monotonic())
        known = (checkout_ids.lookup(git_dir, "worktree") for git_dir in checkout.every(common_dir))
        return tree not in (f"wt:{one}" for one in known) or since < time.monotonic() - _MOVED_S

    def _end_all(self, tree: str) -> None:
        """What is claimed in a worktree is gone with it."""
        for claim in self._services.hub.claims_in(tree):
            self._services.hub.transact(made_from(claim, ReleaseClaim, agent=claim.owner, epoch=None))

    def look(self, here: Checkout) -> bool:
        """Has ``HEAD`` moved since the last look? Then what follows from it is done."""
        with self._turns[here.git_dir]:
            if in_steps(here.git_dir) or index_lags(here.git_dir):
                return False  # Git is not done, and more commits may need the claims
            moves = self._heads.look(here.git_dir)
            if not moves:
                return False
            expected = self._expected[here.git_dir]
            found = [(move, expected.get(move.at) if move.commits else None) for move in moves]
            for at in [at for at in expected if at <= moves[-1].at]:
                del expected[at]
            try:
                moved = set[str]()
                for author, group in groupby(found, key=lambda pair: pair[1] and pair[1].author):
                    moved |= self._follow(here, list(group), author)
                # Last, because who finishes a rebase may have claimed a file after the rebase's start had moved it.
                if moved:
                    self._tell(here, "ref", moved)
            except (SynapseError, OSError) as error:
                log.warning("what was committed in %s cannot be told: %s", here.root, error)
            return True

    def _follow(self, here: Checkout, found: Sequence[tuple[Move, Expected | None]], author: Author | None) -> set[str]:
        """Returns the paths that have moved under their holders."""
        env, moves = git.scrubbed(os.environ) | {"GIT_DIR": here.git_dir}, [move for move, _ in found]
        if any(move.action.merges for move in moves):
            self._end_merged(here, env, moves, author)
        by = author.name if author and not author.person else ""
        self._authorship.record(here, "commit", [move.new for move in moves if move.commits], by)
        self._tell_branch(here, moves)
        state = self._services.hub.state
        trees = (tree_key("", here.tree()), tree_key(here.namespace(), ""))
        self._work.checkout(here).wake()
        if not any(tree in state.trees for tree in trees if any(tree)):
            return set()
        made, moved = list[str](), set[str]()
        for commits, group in groupby(found, key=lambda pair: pair[0].commits):
            row = list(group)
            expected = [one.paths for _, one in row if one and one.paths is not None]
            if commits and len(expected) == len(row):
                made += [path for paths in expected for path in paths]
            elif commits:
                old, new = row[0][0].old, row[-1][0].new
                made += changed_paths.committed(env, [new, f"^{old}"] if old.strip("0") else [new])
            for move, _ in [] if commits else row:
                if move.old.strip("0") and move.old != move.new:
                    moved.update(self._near_claims(here, changed_paths.between(env, move.old, move.new)))
        committed = set(self._near_claims(here, made))
        if not moved and not committed:
            return set()
        since = time.time()
        unfinished = set(changed_paths.in_tree([*self._work.unfinished(here)], here))
        self._end_claims(here, committed, unfinished, author, "commit", since)
        # What was committed unasked went past the guard; what only moved was nobody's edit.
        if author is None:
            self._tell(here, "commit", committed)
            running = [self._work.runs(agent) for agent in self._sessions.in_checkout(here.root)]
            if running != [True] or not all(move.action.rebases for move in moves):  # a lone agent knows of its own
                return moved - unfinished - committed
        return set()

    def _end_merged(self, here: Checkout, env: dict[str, str], moves: Sequence[Move], author: Author | None) -> None:
        """Work whose branch was taken in here is finished for those who keep their claims until then."""
        brought = changed_paths.between(env, moves[0].old, moves[-1].new)
        for git_dir in checkout.every(here.common_dir):
            there = here if git_dir == here.git_dir else checkout.beside(here, git_dir, env)
            if paths := self._near_claims(there, brought):
                head = refs.head(git_dir)
                if git.ask(["merge-base", "--is-ancestor", head, moves[-1].new], env)[0] == 0:
                    since, left = time.time(), set(changed_paths.in_tree([*self._work.unfinished(there)], there))
                    self._end_claims(there, paths, left, author, "merge", since)

    def _tell_branch(self, here: Checkout, moves: Sequence[Move]) -> None:
        """Agents that work here find another branch under them."""
        before = next(filter(None, (move.action.switched_from for move in moves)), "")
        if not before or self._is_landing(here):
            return
        branch = checkout.branch(here.git_dir) or "a commit without a branch"
        if branch != before:
            text = f"{here.root} is on {branch} now, not on {before} any more: somebody has switched it."
            for agent in self._sessions.in_checkout(here.root):
                itself = self._work.runs(agent)
                self._sessions.notices.add(agent, "" if itself else text, about=f"the branch of {here.root}")

    def _is_landing(self, here: Checkout) -> bool:
        """A landing detaches and rebases its own checkout, and reports the result itself."""
        return any(claim.task_id.startswith(LANDING) for claim in self._services.hub.claims_in(here.tree()))

    def _near_claims(self, here: Checkout, paths: Sequence[str]) -> list[str]:
        """Those of ``paths`` that claims in ``here`` may be about, as these spell them."""
        spelled, state = changed_paths.in_tree(paths, here), self._services.hub.state
        if tree_key(here.namespace(), "") in state.trees:
            return spelled
        return path_index.near(state.tree(tree_key("", here.tree())), spelled) if here.tree() else []

    def _end_claims(
        self,
        here: Checkout,
        committed: Collection[str],
        unfinished: Collection[str],
        author: Author | None,
        when: str,
        since: float,
    ) -> None:
        """End the claims that the policy ends then, and tell agents whose work somebody else committed.

        What is claimed is done if some of it was ``committed``, none of it was ``unfinished`` at ``since``, and its
        owner has not edited it again since.
        """
        policy, by = guard_settings.read(here).policy, author.name if author else ""
        trees = {tree_key("", here.tree()), tree_key(here.namespace(), "")}
        outranks = author and author.has_agents and policy.release_on(AUTOMATIC) == when
        ignored = self._ignored(here, {*committed, *unfinished})
        spelled = dict(zip(committed, Spelling(here).all(committed), strict=True))
        remaining = self._remaining_writers(here, {path: spelled[path] for path in committed if path in unfinished})

        def end(activity: Activity, _: float) -> list[asyncio.Future[Answered]]:
            """On the event loop, where no edit is allowed meanwhile."""
            state, now, ended = self._services.hub.state, self._services.hub.now(), []
            for tree in trees:
                done, all_left = (Paths(comparable(tree[1], sorted(paths))) for paths in (committed, unfinished))
                for claim in state.live_in(tree, now):
                    if not (touched := [path for path in claim.scope() if done.touch(path)]):
                        continue
                    if when == "commit" and claim.owner != by:
                        self._tell_committed(claim, by, spelled)
                    if policy.release_on(claim.task_id) == when:
                        touched += ignored.intersection(claim.scope())  # no commit will ever contain them
                    elif outranks and agent_names.is_session(claim.owner):
                        touched = [path for path in touched if path in committed]  # a directory stays claimed
                    else:
                        continue
                    left = all_left
                    if only_others := _only_others_remain(claim, remaining):
                        left = Paths(comparable(tree[1], sorted({*unfinished} - only_others)))
                    # Who commits has written what it commits, even if no hook has said so.
                    again = Paths(activity.edited_since(claim.owner, since, pending=claim.owner != by))
                    if ending := tuple(path for path in touched if not left.touch(path) and not again.touch(path)):
                        ended.append(self._services.transact(EndFinished(task=claim.key, paths=ending)))
            return ended

        for answered in self._judge.with_activity(here, end).result(CLIENT_DEADLINE_SECONDS):
            self._judge.wait(answered)

    def _remaining_writers(self, here: Checkout, spelled: Mapping[str, str]) -> dict[str, list[str]]:
        """Who still has uncommitted lines in each file. ``spelled``: Git's spelling, by the one that claims use."""
        states = {} if here.prefix else self._work.states(here, [*spelled.values()])
        return {path: names(states[name].ownership.owners) for path, name in spelled.items() if name in states}

    def _ignored(self, here: Checkout, besides: Collection[str]) -> set[str]:
        """What edits have claimed in ``here`` of the files that Git ignores."""
        claims = [claim for claim in self._services.hub.claims_in(here.tree()) if claim.task_id.startswith(AUTOMATIC)]
        paths = [path for claim in claims for path in claim.scope() if path not in besides]
        asked = ["-c", "core.quotePath=false", "check-ignore", "--", *paths]
        return set(git.output(here.outer.root, *asked, ok=(0, 1)).splitlines() if paths else ())

    def _tell_committed(self, claim: Claim, by: str, committed: Mapping[str, str]) -> None:
        """``committed``: Git's spelling of each path, by the one that claims use."""
        theirs = [repo_paths.show(committed[path]) for path in filter(Paths(claim.scope()).touch, sorted(committed))]
        if theirs and (by or not self._work.runs(claim.owner)):
            text = f"{by or 'Somebody'} has committed {texts.few(theirs)}, which you were working on."
            self._sessions.notices.add(claim.owner, text)

    def _tell(self, here: Checkout, action: str, paths: Collection[str]) -> None:
        """Tell those who work on ``paths`` that somebody changed them under their hands, and put it on record."""
        if self._is_landing(here):
            return
        question = Question("", here.namespace(), here.tree(), action)
        trial = Trial(self._services, question, principal=of_user(os.geteuid()))
        trial.judge(sorted(paths))
        if trial.verdict.refused:
            self._services.hub.transact(RecordEvent(trial.verdict.evidence(moved=True)))


def _cheap_stamp(root: str, git_dir: str) -> object:
    """Git locks HEAD to move it, which changes the git dir's mtime. What that misses is found by the next full poll."""
    return files.written_at(git_dir), os.path.lexists(f"{root}/.git"), time.monotonic() // _FULL_POLL_S


def _only_others_remain(claim: Claim, remaining: Mapping[str, Sequence[str]]) -> set[str]:
    """The partly committed files in which the holder of an automatic claim has no lines left."""
    if not claim.task_id.startswith(AUTOMATIC):
        return set()
    return {
        path for path, writers in remaining.items() if not any(agent_names.related(one, claim.owner) for one in writers)
    }
