"""Version markers of what the journal stores.

Raise a number only if the previous release would misread the new data. A new field with a default needs no new
number, because readers ignore unknown fields. Data without a marker has format 1.
"""

from synapse_git import __version__

JOURNAL = 1
"""``PRAGMA user_version`` of journal.db and of an export. It also covers journal.mark."""
SNAPSHOT = 1
"""The field ``format`` in the body of a snapshot."""


class NewerFormat(ValueError):
    """The data was written by a later release. It is not damaged, so nothing may repair, skip or overwrite it."""

    def __init__(self, what: str) -> None:
        super().__init__(
            f"{what}: a newer synapse-git than this one ({__version__}) wrote it. "
            "It is left untouched. Upgrade synapse-git to read it"
        )


def check(what: str, found: int, supported: int) -> None:
    """Raise `NewerFormat` if the format ``found`` is above ``supported``."""
    if found > supported:
        raise NewerFormat(f"{what} has format {found}, and {supported} is the newest known here")
