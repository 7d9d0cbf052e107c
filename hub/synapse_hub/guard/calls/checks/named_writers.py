"""Find whose changes `synapse-git commit --of NAME`, `undo NAME` or `split --of NAME` would take.

An agent may need the user's approval to take the uncommitted changes of another "writer" (an agent or the user). This
check runs before the command, so that the user can be asked at once. The commands check again when they run, so an
agent gains nothing by a spelling that is not recognised here.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Literal

from synapse_git.changes.uncommitted import moves
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.changes.undo.request import UndoRequest
from synapse_git.history.lines.writers import YOU
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.guard.calls.checks import claim_findings
from synapse_hub.guard.rules.commands import own_commands
from synapse_hub.guard.rules.commands.own_commands import OwnCall
from synapse_hub.guard.rules.model import owners, pathspecs
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import Finding, NamedWork
from synapse_hub.guard.rules.model.owners import OWN
from synapse_hub.shell.model.command import ShellCommand, Word
from synapse_hub.shell.model.options import all_values, arguments

# The line ranges at the end of a path, such as `:3-9` in `undo NAME -- a.py:3-9`.
_LINES = re.compile(r":\d[\d,-]*$")


def findings(ctx: CheckContext, commands: Sequence[ShellCommand]) -> Iterator[Finding]:
    """Yield findings for each command that would take another writer's changes. Raises: SynapseError."""
    for own_call in filter(None, map(own_commands.own_call, commands)):
        # The string lists the options that take a value. `parsed.after` is true if the words include `--`.
        parsed = arguments(own_call.words, "C agent hub of turn since m message F file from at")
        writers = [name for name in all_values(own_call.words, "of") if name]
        specs = own_call.words[own_call.words.index("--") + 1 :] if parsed.after else []
        match [] if parsed.has("h", "help") else parsed.operands:
            case ["commit", *operands] if writers:
                # With --turn, an operand may be another turn, so only the words after `--` count as paths.
                if chosen_files := _chosen_files(ctx, own_call, writers, specs if parsed.has("turn") else operands):
                    yield from chosen_files.of_commit(writers)
            case ["undo", str(writer), *_] if not parsed.has("dry-run", "committed", "with-doubtful"):
                if chosen_files := _chosen_files(ctx, own_call, [writer], specs):
                    yield from chosen_files.of_undo(writer)
            case ["split", *_] if writers:
                if chosen_files := _chosen_files(ctx, own_call, writers, ()):
                    yield from chosen_files.of_split(writers[-1])


class _ChosenFiles:
    """The uncommitted changes in the files that a command names, or in all files if it names none."""

    def __init__(self, ctx: CheckContext, here: Checkout, paths: Sequence[str]) -> None:
        self._ctx = ctx
        self._here = here
        self._work = CheckoutChanges.of(ctx.recorder(here))
        self._work.set_viewpoint(ctx.view)
        self._files = list(filter(None, map(self._work.file, paths)))

    def of_undo(self, writer: str) -> Iterator[Finding]:
        return self._of_writer("undo", writer, sorted({*self._paths_of(writer), *self._received_from(writer)}))

    def of_split(self, writer: str) -> Iterator[Finding]:
        return self._of_writer("split", writer, self._paths_of(writer))

    def of_commit(self, writers: Sequence[str]) -> Iterator[Finding]:
        sessions, agent = self._ctx.sessions, self._ctx.agent
        # The changes of a session that had ended before this agent's session began count as the agent's own here.
        includes_own_changes = agent in writers or any(
            sessions.is_left_over([name], agent) for name in writers if name != YOU
        )
        # A "joint" commit has the agent's own changes together with those of other agents.
        is_joint = includes_own_changes and YOU not in writers
        for writer in dict.fromkeys(writers):
            paths = self._paths_of(writer)
            if not (is_joint and self._is_joined(writer, paths)):
                yield from self._of_writer("commit", writer, paths, is_joint=is_joint)

    def _of_writer(
        self, action: Literal["commit", "undo", "split"], writer: str, paths: Sequence[str], *, is_joint: bool = False
    ) -> Iterator[Finding]:
        ctx, here = self._ctx, self._here
        holder = owners.of_named(writer, ctx.view, here.outer.root)
        if not paths or holder == OWN:
            return
        yield Finding(f"synapse-git {action}", NamedWork(action, ctx.place(here), holder, tuple(paths), is_joint))
        # The user's approval does not override an explicit claim (one that was asked for, not taken by an edit). Report
        # such claims now, so that the user is not asked about a command that would be refused anyway.
        if holder.is_live:
            claimed = [path for path in paths if not ctx.claims.is_held_only_by_edits(ctx.agent, here, path)]
            yield from claim_findings.of_others(ctx, here, in_tree(claimed, here), is_edit=False)

    def _paths_of(self, writer: str) -> list[str]:
        return [file.path for file in self._files if any(map(written_by(writer), file.owners))]

    def _received_from(self, writer: str) -> Iterator[str]:
        """Yield the files with lines that the calling agent has taken over from ``writer``, as in a handoff.

        An undo of ``writer`` removes those lines too.
        """
        recorded = self._ctx.unfinished(self._here)
        for file in self._files:
            undone = filter(UndoRequest(writer).selects, recorded[file.path].ownership.owners)
            if self._ctx.agent in map(self._ctx.view.successor, undone):
                yield file.path

    def _is_joined(self, partner: str, paths: Sequence[str]) -> bool:
        """Return true if, in each of ``paths``, the agent or ``partner`` has rewritten lines of the other.

        Git's hook counts such a rewrite as building on the other writer's lines.
        """
        joined = moves.joined_files(self._work.lines(), written_by(self._ctx.agent))
        return all(any(map(written_by(partner), joined.get(path, ()))) for path in paths)


def _chosen_files(
    ctx: CheckContext, own_call: OwnCall, writers: Sequence[str], specs: Sequence[Word]
) -> _ChosenFiles | None:
    """Return the files with uncommitted changes that match the pathspecs ``specs``, or all without ``specs``.

    Return None if the command runs outside a guarded checkout, or if the agent may take the changes of all ``writers``.
    """
    directory = own_commands.own_step(*own_call).directory
    here = ctx.checkout(directory) if directory else None
    if not here or all(owners.of_named(writer, ctx.view, here.outer.root) == OWN for writer in writers):
        return None
    paths = list(ctx.unfinished(here))
    if specs:
        known = [spec for spec in specs if spec]
        without_lines = [_LINES.sub("", spec) for spec in known]
        paths = pathspecs.matching(here, directory, [*known, *without_lines], paths)
    return _ChosenFiles(ctx, here, paths)
