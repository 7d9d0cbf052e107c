"""Detect that ``HEAD`` has moved, find out who committed which files, and end the claims on those files.

No hook runs after a commit, so the reflog of ``HEAD`` is polled. Git's hook before the commit calls
`AfterCommit.expect` to say who is committing. `AfterCommit.check_head` later matches that with the new reflog entries,
ends the finished claims, and notifies the agents whose files were affected.

A "survey" lists the files that still have uncommitted changes after a commit. Those files stay claimed.
"""

import asyncio
import logging
import math
import os
import threading
import time
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from typing import NamedTuple

from synapse_git.base.bounded import trim
from synapse_git.base.errors import SynapseError
from synapse_git.claimed_work.tracking import head_of
from synapse_git.repo import git, operations
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts import changed_paths
from synapse_hub.checkouts.head_moves import HeadMoves, ReflogMove
from synapse_hub.core import path_index
from synapse_hub.core.claim import tree_key
from synapse_hub.event_loop import EventLoop
from synapse_hub.guard.claims.checking.proposed_change import Action
from synapse_hub.guard.claims.lifetime.claim_ends import ClaimEnds
from synapse_hub.guard.claims.lifetime.finished import Ending
from synapse_hub.guard.claims.lifetime.move_notices import MoveNotices
from synapse_hub.guard.claims.lifetime.renames import follow_renames
from synapse_hub.guard.claims.merges.merge_watch import MergeWatch
from synapse_hub.guard.line_authors import commit_copies
from synapse_hub.guard.line_authors.authorship import Authorship
from synapse_hub.guard.line_authors.git_operation import index_lags
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.services import Services
from synapse_hub.threads import in_background, in_own_thread

# The delays between polls for a commit that a hook has allowed. If the editor for the commit message stays open for
# longer, the periodic poll finds the commit.
_POLL_DELAYS_S = (0.05, 0.1, 0.2, 0.4, 1.0, 2.0)
_MAX_AUTHORS = 1000

log = logging.getLogger("synapse_hub")


class Expected(NamedTuple):
    """A commit that a hook has allowed, and that should soon appear in the reflog.

    Attributes:
        paths: the staged files, or None if the hook did not need to list them.
        copied: the commits that this commit cherry-picks or squashes.
        at: when Git ran the hook, in Unix seconds.
        ref: the branch that gets the commit.
    """

    author: Author
    paths: Sequence[str] | None
    copied: Sequence[str]
    at: float
    ref: str


class _Survey(NamedTuple):
    """What was left uncommitted after a commit. ``log_size`` is the reflog's size just after the files were read."""

    ending: Ending
    author: Author | None
    log_size: int


# Moves of HEAD, each with the commit that a hook had allowed just before the move, if any.
_Moves = Sequence[tuple[ReflogMove, Expected | None]]


class AfterCommit:
    """Reacts to moves of ``HEAD``. A lock for each checkout serializes the polls."""

    def __init__(
        self,
        services: Services,
        loop: EventLoop,
        sessions: Sessions,
        work: WorkOwners,
        authorship: Authorship,
        claim_ends: ClaimEnds,
        merges: MergeWatch,
    ) -> None:
        self._services = services
        self._merges = merges
        self._claims = services.claims
        self._loop = loop
        self._sessions = sessions
        self._work = work
        self._authorship = authorship
        self.claim_ends = claim_ends
        self._notices = MoveNotices(services, sessions, work)
        self._heads = HeadMoves()
        self._locks: defaultdict[str, threading.Lock] = defaultdict(threading.Lock)
        # The expected commits, by git dir and by the size that HEAD's reflog had when the hook ran.
        self._expected: defaultdict[str, dict[int, Expected]] = defaultdict(dict)
        # By git dir, how many polls have not found the expected commit.
        self._poll_counts: dict[str, int] = {}
        # By agent and git dir, the checkouts in which the agent was allowed to commit since its last tool hook.
        self._allowed_in: dict[str, dict[str, Checkout]] = {}
        # By git dir, the surveys since the last move of HEAD that have found uncommitted changes.
        self._surveys: defaultdict[str, list[_Survey]] = defaultdict(list)

    def expect(self, here: Checkout, author: Author, paths: Sequence[str] | None = None) -> None:
        """Note that ``author`` is allowed to commit ``paths`` in ``here`` now, and start polling for that commit."""
        expected = Expected(author, paths, commit_copies.named_by_git(here.git_dir), time.time(), head_of(here.git_dir))
        self._expected[here.git_dir][self._heads.log_size(here.git_dir)] = expected
        if not author.person:
            self._allowed_in.setdefault(author.name, {})[here.git_dir] = here
            trim(self._allowed_in, _MAX_AUTHORS)
        self._note_tip(here, is_committing=True)
        self._loop.start(self._poll_soon(here))
        # The polling may end before the commit is made. After a handoff, nothing else would look at this checkout.
        in_background(lambda: self._merges.note_change(here, [author.name], paths or ()))

    def check_heads_of(self, agent: str) -> None:
        """Check at once each checkout in which ``agent`` may have committed. Its turn may end before the next poll."""
        for here in list(self._allowed_in.pop(agent, {}).values()):
            if os.path.isdir(here.git_dir):
                self.check_head(here)

    def has_moved(self, git_dir: str) -> bool:
        """Return true if `check_head` would find a move. Unlike `check_head`, this needs no `Checkout`."""
        return not self._heads.stand_still(git_dir)

    def check_head(self, here: Checkout) -> bool:
        """Handle the moves of ``HEAD`` since the last check, and return true if there were any."""
        with self._locks[here.git_dir]:
            if operations.is_in_series(here.git_dir) or index_lags(here.git_dir):
                return False  # Git is not done, and more commits may need the claims
            moves = [move for move in self._heads.new_moves(here.git_dir) if not _is_rename_or_deletion(move)]
            if not moves:
                return False
            self._note_tip(here)
            expected = self._expected[here.git_dir]
            paired = [(move, expected.get(move.at) if move.commits else None) for move in moves]
            for at in [at for at in expected if at <= moves[-1].at]:
                del expected[at]
            try:
                self._record_makers(here, paired)
                earlier_surveys = self._surveys.pop(here.git_dir, [])
                moved = set[str]()
                for author, group in groupby(paired, key=lambda pair: pair[1] and pair[1].author):
                    moved |= self._follow(here, list(group), author)
                for survey in earlier_surveys:
                    self._repeat_if_overtaken(here, survey, moves)
                # Notify last, after the finished claims have ended. An agent that finishes a rebase may have claimed a
                # file only after the start of the rebase had changed that file.
                if moved:
                    self._notices.changed_unchecked(here, Action.REF, moved)
            except (SynapseError, OSError) as error:
                log.warning("what was committed in %s cannot be told: %s", here.root, error)
            return True

    def _record_makers(self, here: Checkout, paired: _Moves) -> None:
        """Store who made each new commit, and which commits it was copied from.

        The authors are stored first, because that needs no Git command, which may fail.
        """
        commits = [(move, expected) for move, expected in paired if move.commits]
        for move, expected in commits:
            name = expected.author.name if expected else ""
            agent = name if expected and not expected.author.person else ""
            self._authorship.record_commit(here, move.new, agent, old_head=move.old, name=name)
            self._sessions.waiters.commits.note_commit(here.root, agent)
        try:
            sources = self._authorship.copies.sources(here, [move for move, _ in paired])
        except SynapseError as error:  # the claims must still end
            log.warning("the originals of the new commits in %s were not recorded: %s", here.root, error)
            return
        for move, expected in commits:
            copied = expected.copied if expected else ()
            self._authorship.record_copy(here, move.new, [*sources[move.new], *copied])

    def _note_tip(self, here: Checkout, *, is_committing: bool = False) -> None:
        """Remember a linked worktree's last commit, in case the worktree is removed."""
        if here.git_dir == here.common_dir:  # only a linked worktree can be removed
            return
        try:
            self._work.checkout(here).note_tip(is_committing=is_committing)
        except (SynapseError, OSError) as error:  # a broken history must not stop a commit
            log.warning("the last commit of %s was not recorded: %s", here.root, error)

    async def _poll_soon(self, here: Checkout) -> None:
        is_already_polling = here.git_dir in self._poll_counts
        self._poll_counts[here.git_dir] = 0
        if is_already_polling:
            return  # resetting the count makes the running task start again with the shortest delay
        try:
            while (number := self._poll_counts[here.git_dir]) < len(_POLL_DELAYS_S):
                self._poll_counts[here.git_dir] = number + 1
                await asyncio.sleep(_POLL_DELAYS_S[number])
                # A count of 0 means that `expect` has announced another commit meanwhile, so keep polling then.
                if await in_own_thread(self.check_head, here) and self._poll_counts[here.git_dir]:
                    return
        finally:
            del self._poll_counts[here.git_dir]

    def _follow(self, here: Checkout, paired: _Moves, author: Author | None) -> set[str]:
        """End claims and send notices for consecutive moves by ``author``, which is None if no hook saw them.

        Return the claimed paths that an unchecked checkout, reset or similar move has changed, and whose holders still
        have to be notified.
        """
        env, moves = git.env_for(here.git_dir), [move for move, _ in paired]
        self._work.checkout(here).wake()
        # Stop if there are no claims in this checkout, and none for the whole project (the "namespace").
        trees = (tree_key("", here.tree()), tree_key(here.namespace(), ""))
        state = self._claims.state()
        if not any(tree in state.trees for tree in trees if any(tree)):
            return set()
        tip_by_path = {path: tip for tip, paths in _committed(env, paired) for path in self._near_claims(here, paths)}
        committed = set(tip_by_path)
        moved = set(self._near_claims(here, _moved(env, moves)))
        if not moved and not committed:
            return set()
        began_at = max((expected.at for _, expected in paired if expected), default=math.inf)
        commit = self._survey(here, author, committed, began_at)
        for tip in dict.fromkeys(tip_by_path.values()):
            self._notices.committed(
                here, replace(commit, files={path for path in tip_by_path if tip_by_path[path] == tip}), tip
            )
        self.claim_ends.end(here, commit)
        follow_renames(self._services, self._loop, here, moves, commit)
        for move, expected in paired:
            if move.commits and not move.action.rebases:
                ref = expected.ref if expected else head_of(here.git_dir)
                self._merges.note_change(here, [author.name] if author else [], [*committed], ref, move.new)
        if author is not None:
            return set()
        self._notices.changed_unchecked(here, Action.COMMIT, committed)
        return moved.difference(commit.unfinished, committed)

    def _survey(self, here: Checkout, author: Author | None, committed: Collection[str], began_at: float) -> Ending:
        ending = self.claim_ends.survey_commit(here, author, committed)
        ending = replace(ending, began_at=began_at)
        if committed and ending.unfinished:
            self._surveys[here.git_dir].append(_Survey(ending, author, self._heads.log_size(here.git_dir)))
        return ending

    def _repeat_if_overtaken(self, here: Checkout, survey: _Survey, moves: Sequence[ReflogMove]) -> None:
        """Repeat ``survey`` and end the claims, if a later Git command made committed files look modified.

        Say a `git switch` or `git pull` directly follows a commit. It writes the files first, and moves HEAD last. A
        survey in between takes those files for uncommitted changes, and keeps their claims. No lock covers both steps,
        so only the reflog shows this afterwards: the command has logged its move during the survey, or as the next
        entry.
        """
        rewritten: list[str] = []
        for move in moves:
            if move.at <= survey.log_size and move.action.verb != "commit" and move.old.strip("0"):
                rewritten += changed_paths.between(git.env_for(here.git_dir), move.old, move.new)
        if any(path in survey.ending.unfinished for path in self._near_claims(here, rewritten)):
            self.claim_ends.end(here, self._survey(here, survey.author, survey.ending.files, survey.ending.began_at))

    def _near_claims(self, here: Checkout, paths: Sequence[str]) -> list[str]:
        """Return the ``paths`` that claims in ``here`` may cover, spelled as in claims."""
        spelled, state = changed_paths.in_tree(paths, here), self._claims.state()
        # If there are project-wide claims, keep all paths.
        if tree_key(here.namespace(), "") in state.trees:
            return spelled
        return path_index.near(state.tree(tree_key("", here.tree())), spelled) if here.tree() else []


def _is_rename_or_deletion(move: ReflogMove) -> bool:
    """Return true if the reflog entry only renames or deletes the current branch.

    Git logs a rename as a move to no commit, followed by a move back.
    """
    return move.action.verb == "Branch" or not move.new.strip("0")


def _committed(env: dict[str, str], paired: _Moves) -> Iterator[tuple[str, list[str]]]:
    """Yield the last commit and the changed files of each run of consecutive new commits.

    Git is asked for the files only if the hooks have not listed them.
    """
    for are_commits, group in groupby(paired, key=lambda pair: pair[0].commits):
        if not are_commits:
            continue
        series = list(group)
        old, new = series[0][0].old, series[-1][0].new
        listed = [expected.paths for _, expected in series if expected and expected.paths is not None]
        if len(listed) == len(series):
            yield new, [*files for files in listed]
        else:
            yield new, changed_paths.committed(env, [new, f"^{old}"] if old.strip("0") else [new])


def _moved(env: dict[str, str], moves: Sequence[ReflogMove]) -> list[str]:
    """Return the files that were changed by moves that made no commit, such as a checkout or a reset."""
    jumps = (move for move in moves if not move.commits and move.old.strip("0") and move.old != move.new)
    return [*changed_paths.between(env, move.old, move.new) for move in jumps]
