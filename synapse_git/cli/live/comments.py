"""Let the user write comments on lines of the diff in the live view, and send them to agents together."""

import os
from collections import defaultdict
from contextlib import suppress
from typing import NamedTuple

from synapse_git.agents import comment_delivery, comments
from synapse_git.agents.comment_delivery import Delivery, Recipient
from synapse_git.agents.comments import Comment
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import UsageError
from synapse_git.changes.uncommitted import line_writers
from synapse_git.cli.common.context import Context
from synapse_git.cli.live import diff
from synapse_git.cli.live.dialogs import Dialogs
from synapse_git.cli.live.diff import PatchPosition, Remarks
from synapse_git.cli.live.selection import Row, Selected, root_of
from synapse_git.cli.review import comment
from synapse_git.cli.review.comment_place import context_at
from synapse_git.views.patch_files import PatchLine
from synapse_git.views.review import BRANCH
from synapse_git.views.worktree_rows import is_uncertain

# The root of the worktree, the path and the line.
_Key = tuple[str, str, PatchLine]


class _Draft(NamedTuple):
    root: str
    spot: PatchPosition
    recipient: Recipient
    text: str

    def comment(self) -> Comment:
        """Return the comment to send, with the number that its line has in the file now (0 if the line is gone)."""
        number = 0
        with suppress(UsageError):  # the file is gone
            full = os.path.join(self.root, os.fsdecode(repo_paths.to_bytes(self.spot.file.path)))
            number = diff.number_in(line_writers.lines_of(full), self.spot)
        return Comment(self.root, self.spot.file.path, number, self.spot.line.text.removesuffix("\r"), self.text)


class Drafts:
    """The comments that the user has written but not yet sent."""

    def __init__(self, context: Context, dialogs: Dialogs) -> None:
        self._dialogs = dialogs
        self._context = context
        self._drafts: dict[_Key, _Draft] = {}

    def __len__(self) -> int:
        return len(self._drafts)

    def remarks(self, row: Row | None) -> Remarks:
        """Return the unsent comments to draw in the diffs of this row's worktree."""
        root = root_of(row.worktree) if row and row.worktree.root else ""
        return {
            (path, line): f"to {draft.recipient.name}: {draft.text}"
            for (draft_root, path, line), draft in self._drafts.items()
            if draft_root == root
        }

    def write(self, selected: Selected) -> str:
        """Add, replace or delete the comment on the selected line. Return a status line. Raises: SynapseError."""
        row, spot = selected.row, selected.spot
        if row is None or spot is None:
            return "Select a line first: press Tab until the diff has the mark, then the arrows"
        comment_delivery.require_person(self._context.env)
        root = root_of(row.worktree)
        key = root, spot.file.path, spot.line
        earlier = self._drafts.get(key)
        draft = earlier or _Draft(root, spot, Recipient(""), "")
        recipient = draft.recipient if earlier else self._recipient(row, selected, draft)
        if recipient is None:
            return ""
        text = self._dialogs.ask(f"Comment for {texts.safe(recipient.name)}: ", draft.text)
        if not text:
            self._drafts.pop(key, None)
        else:
            self._drafts[key] = draft._replace(recipient=recipient, text=comments.checked(text))
        return ""

    def send(self) -> list[Delivery]:
        """Send each agent its comments. Raises: SynapseError, in which case the unsent comments are kept."""
        by_agent = defaultdict[Recipient, list[_Key]](list)
        for key, draft in self._drafts.items():
            by_agent[draft.recipient].append(key)
        deliveries = []
        for recipient, keys in by_agent.items():
            drafts = [self._drafts[key] for key in keys]
            hub = context_at(self._context, drafts[0].root).hub
            delivery = comment_delivery.send(hub, recipient, [draft.comment() for draft in drafts])
            deliveries.append(delivery)
            for key in keys:
                del self._drafts[key]
        return deliveries

    def _recipient(self, row: Row, selected: Selected, draft: _Draft) -> Recipient | None:
        """Choose the agent that wrote the line, or else the agent under review, or else ask the user for a name."""
        # Only an agent with hooks has a state. An "uncertain" name lists several possible writers, such as "ana or
        # ben".
        has_hooks = bool(row.agent and row.agent.state) and not is_uncertain(row.name)
        reviewed = comment_delivery.resolve(self._context.hub, row.name) if has_hooks else None
        is_change = draft.spot.line.sign != " "
        if reviewed and is_change and selected.part and selected.part.name != BRANCH:
            return reviewed
        there = context_at(self._context, draft.root)
        with suppress(UsageError):
            if (located := draft.comment()).line:
                writer = comment.writer_of(there, located)
                # An unchanged line near the change may come from a "forgotten" session, which has ended and no longer
                # has its name. The review is not about that session, so prefer the agent under review.
                return reviewed if reviewed and writer.forgotten and not is_change else writer
        if reviewed:
            return reviewed
        name = self._dialogs.ask("No single agent wrote this line. Send the comment to: ")
        return comment.named(there, name) if name else None
