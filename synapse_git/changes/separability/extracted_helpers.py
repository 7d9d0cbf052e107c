"""Find extracted functions that cannot be committed without another writer's changes to the extracted code.

Say Ana edits some lines, and Ben then extracts those lines into a new function. If the edit history has not recognized
that as a move, a commit of only one agent's changes can lose or duplicate code.
"""

from collections.abc import Iterator, Sequence

from synapse_git.changes.separability.cuts import Cut, CutVersion, Dependency
from synapse_git.changes.separability.earlier_versions import EarlierVersions
from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line, head_texts
from synapse_git.history.lines.writers import NOBODY
lazy from synapse_git.history.lines import extractions


def find_dependencies(work: CheckoutChanges, cuts: Sequence[Cut]) -> Iterator[Dependency]:
    """Yield the dependencies caused by extractions that the history could not record as a move."""
    for cut in cuts:
        # Skip a file unless it has both kept and left-out changes. Also skip it if the result is a version that the
        # file has really had.
        if not cut.is_divided or cut.is_earlier:
            continue
        for block in separation.blocks(cut.lines):
            # Check only the runs of changed lines that have both kept and left-out changes.
            if all(cut.sides(block)):
                yield from _emptied(work, cut, block)
                yield from _replaced_by_call(cut, block, cuts)


def _emptied(work: CheckoutChanges, cut: Cut, block: range) -> Iterator[Dependency]:
    """Yield a dependency for each new function whose whole body consists of another writer's left-out lines.

    A function that was once written with an empty body may be committed that way.
    """
    for index in block:
        header = cut.lines[index]
        if not header.added_by or header.removed_by or index not in cut.result.rows:
            continue
        name = extractions.function_name(header.text)
        if not name or _body(cut, cut.result, index):
            continue
        _, left_out = cut.sides(_body(cut, cut.whole, index))
        # `new_places` returns the block if no earlier version of the file had the result's text there.
        if left_out and EarlierVersions(work, cut).new_places([block]):
            detail = f"the new function {name.decode()} would be empty"
            yield Dependency(cut.path, cut.line_number(index), "move", header.added_by, left_out, detail)


def _replaced_by_call(cut: Cut, block: range, cuts: Sequence[Cut]) -> Iterator[Dependency]:
    """Yield a dependency if an edited line was replaced by a call, and the called function has a similar new line.

    Say Ana edits a line of HEAD, and Ben moves her version into a function. All that remains of her edit here is the
    removal of HEAD's line. So Ana alone would commit a deletion, and Ben alone would commit both HEAD's line and the
    call.
    """
    lines = cut.lines[block.start : block.stop]
    adders = NOBODY.union(*(line.added_by for line in lines))
    originals, neighbours = [], set()
    for line in lines:
        if line.added_by or overlap(line.removed_by, adders):
            neighbours.add(fingerprint(line.text))
        elif is_significant(line.text):
            originals.append(line.text)
    if not originals or any(map(extractions.is_definition, originals)):
        return
    in_head = head_texts(lines)
    for name in extractions.new_calls(in_head, (line.text for line in lines if not line.removed_by)):
        for line in _added_to(name, cuts):
            if fingerprint(line.text) not in neighbours and extractions.is_reworded(line.text, originals):
                detail = f"a changed line seems to have been extracted into {name.decode()}"
                yield Dependency(cut.path, cut.line_number(block.start), "move", *cut.sides(block), detail)
                return


def _added_to(name: bytes, cuts: Sequence[Cut]) -> Iterator[Line]:
    """Yield the added lines in the bodies of all functions called ``name``."""
    for cut in cuts:
        for index in cut.whole.indexes:
            text = cut.lines[index].text
            if name in text and extractions.function_name(text) == name:
                body = (cut.lines[inner] for inner in _body(cut, cut.whole, index))
                yield from (line for line in body if line.added_by)


def _body(cut: Cut, version: CutVersion, header: int) -> list[int]:
    """Return the indexes of the body lines in ``version`` of the function that begins at the index ``header``.

    Blank lines and lone brackets are left out.
    """
    below = version.indexes[version.rows[header] + 1 :]
    length = extractions.body_length(cut.lines[header].text, (cut.lines[index].text for index in below))
    return [index for index in below[:length] if is_significant(cut.lines[index].text)]
