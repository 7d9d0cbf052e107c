"""The reply to the page's Undo, Redo and Seen."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

from msgspec import Struct

from synapse_git.views.replies.review import Diff


class ActionReply(Struct, frozen=True):
    """Nothing was changed unless ``result`` is ``done``. ``redo``: the id of the undo that was made.

    ``stakes``: the lines in the way, as place and text. ``commands``: to copy, each with a label.
    ``preview``: what a yes to ``question`` would do. ``yes``: repeating the action with it gives that answer.
    """

    result: Literal["done", "question", "refused", "stale"]
    text: str
    details: Sequence[str] = ()
    redo: str = ""
    stakes: Sequence[tuple[str, str]] = ()
    commands: Sequence[tuple[str, str]] = ()
    question: str = ""
    preview: Diff | None = None
    yes: str = ""
