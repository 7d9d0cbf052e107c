"""Build the commands that `undo` suggests after a refusal or a partial undo.

The module `ways_on` finds the alternative undos and checks each with a dry run, which the code calls a "plan". A "turn"
is all that an agent does for one prompt.
"""

import glob
import os
from contextlib import closing
from itertools import islice
from typing import NamedTuple

from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns import whereabouts
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo.request import UndoRequest, UndoResult
from synapse_git.changes.undo_stack import next_turn, reasons, ways_on
from synapse_git.changes.undo_stack.turn_states import TurnStates
from synapse_git.changes.undo_stack.ways_on import UndoOption
from synapse_git.cli.common import work_access
from synapse_git.cli.common.command_lines import CommandLine, repeated
from synapse_git.cli.common.context import Context
from synapse_git.cli.undo.undo_call import UndoCall
from synapse_git.history.storage.turns import Turn

_MAX_SEARCHED_TURNS = 20
_SWITCHES = ("last", "committed", "with_corrections", "with_doubtful", "force", "dry_run")


def words_of(request: UndoRequest) -> list[str]:
    """Return the words of the `undo` command for ``request``, without its paths."""
    words = ["undo", *filter(None, [request.writer])]
    words += repeated("--turn", [request.turn] if request.turn else request.turns)
    if request.since:
        words += ["--since", str(request.since)]
    words += [f"--{name.replace('_', '-')}" for name in _SWITCHES if getattr(request, name)]
    if request.lists_changes:
        words.append("--patch")
    return words


def manner_of(request: UndoRequest) -> list[str]:
    """Return the options of ``request`` that also apply when undoing the same turn in another repository."""
    manner = UndoRequest("", dry_run=request.dry_run, committed=request.committed, lists_changes=request.lists_changes)
    return words_of(manner)[1:]


class UndoAdvice(NamedTuple):
    """The source of suggested commands for one `undo` call. Most methods return lines to print.

    ``asked`` is the caller's request. If that is a dry run, the suggested commands are dry runs too.
    """

    context: Context
    work: CheckoutChanges
    asked: UndoRequest

    def after(self, outcome: UndoResult) -> list[str]:
        """Suggest what to do about the changes that ``outcome`` has not undone."""
        if ways_on.is_too_large(outcome):
            part = self.asked._replace(pathspecs=[glob.escape(outcome.left[0].path)], lines=())
            first_step = f"You may name several paths, or use wildcards. Begin with: {self.command(part)}"
            return [reasons.TOO_LARGE, first_step]
        options = ways_on.find(self.work, self.asked, outcome, self._call.plan)
        lines = [*map(self._offer, options.ways)]
        # `alone` is a forced undo, for when only adjacent lines are in the way. Suggest it as a dry run, so that its
        # patch is seen first.
        if options.alone:
            as_dry_run = self._replace(asked=self.asked._replace(dry_run=True))
            lines.insert(0, as_dry_run._offer(options.alone))
        # `left` has the changes that stay. These reasons mean that later changes depend on one, that another writer has
        # a share in it, or that its lines were rewritten since.
        has_conflict = any(place.why in ("built_on", "shared", "written_again") for place in outcome.left)
        is_stuck = not options.ways and not ways_on.is_complete(outcome)
        if is_stuck or (outcome.refused and has_conflict):
            diff = self._diff(self.asked, outcome)
            lines.insert(0, f"To edit the files yourself instead, see what it changed: {diff}")
        return lines

    def for_turn(self, turn: Turn, *, as_last: bool = False) -> list[str]:
        """Suggest how to undo another turn, with the caller's options and paths.

        Return [] if that turn has nothing to undo.
        """
        advice = self.where(turn)
        request = self.asked._replace(
            writer=turn.agent, last=as_last, turn=0 if as_last else turn.number, turns=(), since=0
        )
        request = request._replace(force=False, lists_changes=False, changes=())
        plan = advice._call.plan(request)
        name = reasons.quoted(turn)
        # A plan is complete if it was not refused, and leaves no committed change.
        if ways_on.is_complete(plan):
            return [f"To undo {name}: {advice.command(request)}"] if ways_on.changed_paths(plan) else []
        if ways_on.is_too_large(plan):
            return [f"There is {name}.", *advice._replace(asked=request).after(plan)]
        for way in ways_on.find(advice.work, request, plan, advice._call.plan).ways:
            # A first step only removes an obstacle, and does not undo this turn.
            if not way.is_first_step:
                return [f"There is {name}. {advice._offer(way)}"]
        return [f"Later changes depend on {name}. To see what it changed: {advice._diff(request, plan)}"]

    def for_previous_turn(self, turn: Turn) -> list[str]:
        """Suggest how to undo the latest turn before ``turn`` that has something to undo."""
        with closing(TurnStates(self.work, self.asked.pathspecs)) as states:
            for earlier in islice(next_turn.earlier_undoable(self.work.store, states, turn), _MAX_SEARCHED_TURNS):
                if lines := self.for_turn(earlier):
                    return lines
        return []

    def for_other_checkouts(self, turn: Turn) -> list[str]:
        """Suggest how to undo the rest of ``turn`` in submodules, other worktrees and other repositories."""
        with closing(TurnStates(self.work, self.asked.pathspecs)) as states:
            numbers = states.rest_elsewhere(turn)
        lines = []
        for root, number in numbers.items():
            words = ["undo", turn.agent, *manner_of(self.asked), "--turn", str(number)]
            command = CommandLine(words, self.asked.pathspecs, os.path.relpath(root))
            lines.append(f"To undo it in {work_access.typed_path(root)}: {command}")
        return lines

    def for_listing(self) -> list[str]:
        """Suggest listing the turns. This is the fallback if there is no undo to suggest."""
        listing = CommandLine(["turns"], (), self.context.directory_option)
        return [f"To list the turns: {listing}"]

    def command(self, request: UndoRequest) -> CommandLine:
        """Build the command line that runs ``request``."""
        with_lines = {glob.escape(lines.path) for lines in request.lines}
        specs = [spec for spec in request.pathspecs if spec not in with_lines]
        for path, first, last in request.lines:
            specs.append(f"{path}:{first}" if first == last else f"{path}:{first}-{last}")
        words = words_of(request._replace(dry_run=self.asked.dry_run, lists_changes=self.asked.lists_changes))
        return work_access.for_pathspecs(self.context, self.work, words, specs)

    @property
    def _call(self) -> UndoCall:
        return UndoCall(self.context, self.work)

    def where(self, turn: Turn) -> UndoAdvice:
        """Return an `UndoAdvice` for the worktree in which ``turn`` changed files, preferring the current worktree."""
        work = self.work
        roots = turn_review.written_roots(work.store, turn.agent, turn.start, turn.end)
        worktrees = [root for root in roots if whereabouts.is_worktree_of(work.tree.common_dir, root)]
        if not worktrees or work.tree.root in worktrees:
            return self
        return self._replace(work=work_access.in_worktree(self.context, work, worktrees[0]))

    def _offer(self, way: UndoOption) -> str:
        """Format one suggestion. If an agent is asking and only the user may run the command, say so."""
        command = self.command(way.request)
        if self.asked.actor and not way.request.actor:
            return f"{way.advice}, the user can run: {work_access.for_user(self.context, self.work, command)}"
        return f"{way.advice}: {command}"

    def _diff(self, request: UndoRequest, outcome: UndoResult) -> CommandLine:
        """Build the `diff` command for the outcome's changes. It names only the first turn, if there are several."""
        words = ["diff", request.writer, *repeated("--turn", outcome.turns[:1])]
        return work_access.for_pathspecs(self.context, self.work, words, request.pathspecs)
