"""Parse the entries of an index, as ``git ls-files -z`` lists them with ``--stage`` or ``--unmerged``."""

from collections.abc import Iterator
from typing import NamedTuple

from synapse_git.base import repo_paths


class IndexRow(NamedTuple):
    """One entry. ``stage`` is 0 unless the file has a conflict: then 1 is the merge base, 2 ours and 3 theirs."""

    mode: int
    id: str
    stage: int
    path: str


def parse(listed: bytes) -> Iterator[IndexRow]:
    for row in repo_paths.from_bytes(listed).split("\0")[:-1]:
        fields, _, path = row.partition("\t")
        mode, object_id, stage = fields.split()
        yield IndexRow(int(mode, 8), object_id, int(stage), path)
