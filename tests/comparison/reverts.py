"""Record the undos of `tests.bench.real_reverts`: ``python -m tests.comparison.reverts RECORDS REPOSITORY``."""

import sys
from pathlib import Path

from tests.bench import real_reverts
from tests.comparison import records


def main(file, repository):
    for undone in real_reverts.replayed(repository).undone:
        result = f"{undone.verdict}\n{undone.patch}"
        records.append(file, records.Record(str(repository), undone.what, result, undone.said, is_reversed=True))


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
