"""The one way in which the guard refuses, for agents' hooks and Git's hooks alike."""

from __future__ import annotations


class Objection(Exception):
    """The call or the Git command must not run. The text says why, and what to do instead.

    ``is_logged``: the journal has this refusal already, because a claim caused it.
    """

    def __init__(self, text: str, *, is_logged: bool = False) -> None:
        super().__init__(text)
        self.is_logged = is_logged
