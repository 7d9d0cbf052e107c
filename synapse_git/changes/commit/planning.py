"""What a commit of some writers contains, and what ties it to the others' changes. `diff` and `alone` ask the same."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from synapse_git.changes.commit import committing
from synapse_git.changes.commit.committing import Part
from synapse_git.changes.dividing import file_cuts
from synapse_git.changes.dividing.cuts import DOUBTS, Cut, Paths, Tie
from synapse_git.changes.dividing.divide import divide
from synapse_git.changes.work import separation
from synapse_git.changes.work.checkout_work import EXECUTABLE, FileWork, Work, by, matches, names_of
from synapse_git.history.lines import line_owners, line_refactorings
from synapse_git.history.lines.line_matching import without_end
from synapse_git.history.lines.writers import NOBODY, YOU, Chosen, Writers


class WriterInFile(NamedTuple):
    """All changes of one writer in one file."""

    writer: str
    path: str


class Request(NamedTuple):
    """``writers``: as `by` takes them. ``force``: the reasons in `DOUBTS` tie nothing.

    ``takes_whole_files``: a file that is one piece may go in with all that the others did to it.
    ``included``: others' changes that go in too, to try out what the commit needs.
    ``without_corrections``: a line that the person has rewritten goes in with its earlier text.
    """

    writers: Sequence[str]
    pathspecs: Collection[str] = ()
    force: bool = False
    takes_whole_files: bool = False
    included: Sequence[WriterInFile] = ()
    without_corrections: bool = False


class Plan(NamedTuple):
    """``parts`` may be committed only if there are no ``ties``. ``cuts``: what was checked for them."""

    parts: list[Part]
    ties: list[Tie]
    cuts: Sequence[Cut] = ()

    @property
    def others(self) -> Writers:
        """The writers without whom it cannot be committed."""
        return NOBODY.union(*(tie.left_out for tie in self.ties))


def plan(work: Work, request: Request) -> Plan:
    """Raises: CheckoutError."""
    files, chosen = work.files(), by(*request.writers)
    writers_in: dict[str, list[str]] = {}
    for writer, path in request.included:
        writers_in.setdefault(path, [*request.writers]).append(writer)
    chosen_in = {path: by(*writers) for path, writers in writers_in.items()}
    parts = []
    for file in files:
        if file.path in chosen_in or matches(file.path, request.pathspecs):
            parts += committing.parts([file], chosen_in.get(file.path, chosen))
    if not parts or not any(file.others(chosen) for file in files):
        return Plan(parts, [])
    asked = {part.file.path: part for part in parts}
    ties = [tie for part in parts for tie in _of_whole_file(part, chosen_in.get(part.file.path, chosen))]
    cuts = []
    for file in file_cuts.relevant(files, asked):
        if cut := _cut(work, file, chosen_in.get(file.path, chosen), asked.get(file.path)):
            cuts.append(cut)
            ties += _outdated_lines(cut, request) if file.path in asked else ()
    ties = [*divide(work, cuts), *ties]
    allowed = dict.fromkeys(DOUBTS, request.force) | {"one_piece": request.takes_whole_files}
    return Plan(parts, [tie for tie in ties if tie.left_out and not allowed.get(tie.reason)], cuts)


def with_all_needed(work: Work, request: Request, tied: Plan) -> list[str]:
    """The writers of the request and all others that a commit needs, in turn, to be possible. Raises: CheckoutError."""
    writers = list(request.writers)
    while needed := [name for name in names_of(tied.others) if name not in writers]:
        writers = [*needed, *writers]
        tied = plan(work, request._replace(writers=writers, takes_whole_files=True))
    return writers


def missing(work: Work, writers: Sequence[str], pathspecs: Collection[str] = ()) -> list[Tie]:
    """Why these writers' changes do not work alone, for a command that goes on anyway. Raises: CheckoutError."""
    ties = plan(work, Request(writers, pathspecs)).ties
    return [tie for tie in ties if tie.reason not in ("outdated", "filter", "one_piece")]


def _cut(work: Work, file: FileWork, chosen: Chosen, part: Part | None) -> Cut | None:
    """The chosen writers' changes in a file that was not asked for count as committed, but are not checked."""
    lines = file_cuts.lines_of(work, file)
    if lines is None:
        return None
    selection = separation.to_commit(lines, chosen)
    paths = file_cuts.paths_of(file)
    if not any(map(chosen, file.owners)):
        paths = Paths(paths.base, paths.base, paths.whole)
    if part is None:
        content = separation.join(selection.texts)
        return Cut(paths, selection, content, lambda _: False)
    content = part.blob.content or b""
    return Cut(paths, selection, content, lambda owners: any(map(chosen, owners)))


def _of_whole_file(part: Part, chosen: Chosen) -> Iterator[Tie]:
    """The ties that do not come from a place in the text."""
    file = part.file
    others = file.others(chosen)
    if not others:
        return
    own, lines = file.owners - others, file.owned.lines
    if file.is_filtered:
        yield Tie(file.path, 0, "filter", own, others, "Git converts it with a filter, so it cannot be divided")
    elif lines is None:
        yield Tie(file.path, 0, "one_piece", own, others, "it cannot be divided")
    elif file.place_for(chosen) is not file:
        yield Tie(file.path, 0, "rename", own, file.owned.whole, "the file has an uncommitted new name")
    elif not file.original and file.mode == EXECUTABLE and not any(map(chosen, line_owners.owners(lines))):
        yield Tie(file.path, 0, "rename", own, others, "only the mode of a new file would be committed")
    elif tie := file_cuts.damage(file, own, others):
        yield tie


def _outdated_lines(cut: Cut, request: Request) -> Sequence[Tie]:
    """A line that another writer has rewritten may have been a secret or a bug, so its text is not committed."""
    lines = cut.lines
    existing = {without_end(line.text) for line in lines if not (line.added_by and line.removed_by)}
    refactored = set(line_refactorings.replaced(lines))
    for index in cut.result.indexes:
        line = lines[index]
        if request.without_corrections and all(YOU in writer.candidates for writer in line.removed_by):
            continue
        if without_end(line.text) not in existing and index not in refactored:
            detail = "the line was rewritten, and its earlier text is not in the file any more"
            return [Tie(cut.path, cut.line_number(index), "outdated", line.added_by, line.removed_by, detail)]
    return []
