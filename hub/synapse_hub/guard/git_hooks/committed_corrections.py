"""Tell the user which of their lines an agent's commit includes without their approval.

These are the user's corrections of lines that an agent wrote, and "doubtful" changes, which either the user or the
agent may have made. The lines may contain secrets, so the text gives only file names and line numbers.
"""

from collections.abc import Iterator, Mapping, Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_owners import Line
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts import index_entries
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import Commit
from synapse_hub.guard.rules.model.owners import PERSON

_MAX_FILES = 20
_MAX_RANGES = 10


def describe(ctx: CheckContext, here: Checkout, commit: Commit, env: Mapping[str, str]) -> str:
    """Return a phrase such as ``your corrections at a.py:2,7-9``, or '' if there is nothing to report.

    ``env`` points Git to the commit's index.

    Raises: CheckoutError.
    """
    paths = [file.path for file in commit.files if file.doubtful or PERSON in file.owners]
    if not paths:
        return ""
    work = CheckoutChanges.of(ctx.work.checkout(here).recorder)
    corrected: dict[str, list[int]] = {}
    doubtful: dict[str, list[int]] = {file.path: [] for file in commit.files if file.doubtful}
    for path, entry in index_entries.read(here.root, paths, env).items():
        for number, line in _staged_lines(work, work.file(path), entry.id):
            # A writer without agents stands for the user.
            if line.corrects and any(not writer.agents for writer in line.added_by):
                corrected.setdefault(path, []).append(number)
            elif path in doubtful and any(writer.is_doubtful for writer in line.added_by):
                doubtful[path].append(number)
    parts = []
    if corrected:
        parts.append(f"your corrections at {_format_locations(corrected)}")
    if doubtful:
        parts.append(f"changes that may be yours at {_format_locations(doubtful)}")
    return ", and ".join(parts)


def _staged_lines(work: CheckoutChanges, file: FileWork | None, blob: str) -> Iterator[tuple[int, Line]]:
    """Yield ``(line number, line)`` for each line of the staged ``blob`` that the edit history has on record."""
    if file is None or not file.owned.lines:
        return
    content = work.tree.objects.read(blob, HISTORY_MAX_FILE_BYTES) or b""
    first = 1
    # In each span, `present` lines are both on record and staged. `missing` lines are only on record, and `unknown`
    # lines are only staged.
    for span in separation.align(file.owned.lines, line_matching.split(content)):
        yield from enumerate(span.present, first)
        # If only part of a file is committed, a line's trailing comma or line ending may differ from the recorded line.
        # Ignore those characters when matching the remaining lines.
        missing = {line.text.rstrip(b",\r\n"): line for line in span.missing}
        for number, text in enumerate(span.unknown, first + len(span.present)):
            if line := missing.get(text.rstrip(b",\r\n")):
                yield number, line
        first += len(span.present) + len(span.unknown)


def _format_locations(numbers: Mapping[str, Sequence[int]]) -> str:
    places = []
    for path in sorted(numbers):
        place = repo_paths.show(path)
        if numbers[path]:
            place += f":{_ranges(numbers[path])}"
        places.append(place)
    return texts.few(places, _MAX_FILES)


def _ranges(numbers: Sequence[int]) -> str:
    """Format ascending line numbers as ranges.

    >>> _ranges([2, 7, 8, 9])
    '2,7-9'
    """
    ranges: list[str] = []
    first = previous = -1
    for number in numbers:
        if number == previous + 1:
            ranges[-1] = f"{first}-{number}"
        else:
            first = number
            ranges.append(str(number))
        previous = number
    if len(ranges) > _MAX_RANGES:
        ranges[_MAX_RANGES:] = ["…"]
    return ",".join(ranges)
