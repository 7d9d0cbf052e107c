"""Work out which line endings a text had in the worktree. Git often stores LF although the worktree has CRLF."""

from synapse_git.base import content_kinds
from synapse_git.history.lines import line_matching

_LF, _CRLF = b"\n", b"\r\n"


def candidates(checked_out: bytes, model: bytes | None, size: int) -> list[bytes]:
    """Return the forms that the text may have had in the worktree, the likeliest first.

    The last form is always ``checked_out``.

    Args:
        checked_out: the text as Git would check it out.
        model: some version of the file as it was in the worktree, to copy line endings from.
        size: the size that the text had in the worktree, or 0 if unknown.
    """
    if not content_kinds.is_text(checked_out) or _LF not in checked_out:
        return [checked_out]
    has_only_lf = _CRLF not in checked_out and _CRLF not in (model or b"")
    # Every other candidate would be longer than `checked_out`, and so could not match `size`.
    if has_only_lf and size <= len(checked_out):
        return [checked_out]
    with_lf = checked_out.replace(_CRLF, _LF)
    modelled = [_with_ends_of(with_lf, model, end) for end in (None, _CRLF, _LF)] if model and _LF in model else []
    forms = [*modelled, checked_out, with_lf, with_lf.replace(_LF, _CRLF)]
    # Put the forms of the right size first, and drop duplicates.
    ranked = [*dict.fromkeys([*(text for text in forms if len(text) == size), *forms])]
    return ranked[: ranked.index(checked_out) + 1]


def are_all_that_differs(text: bytes, other: bytes) -> bool:
    """Return true if the two texts are equal apart from their line endings."""
    return text.replace(_CRLF, _LF) == other.replace(_CRLF, _LF)


def _with_ends_of(with_lf: bytes, model: bytes, new_end: bytes | None) -> bytes:
    """Return ``with_lf`` with the line endings of ``model``.

    A line that is also in ``model`` gets the ending that it has there. Any other line gets ``new_end``. If that is
    None, the line gets the ending of the line that it replaces or follows.
    """
    is_all_crlf = new_end == _CRLF and model.count(_CRLF) == model.count(_LF)
    is_all_lf = new_end != _CRLF and _CRLF not in model
    if is_all_crlf or is_all_lf:
        return with_lf.replace(_LF, new_end or _LF)
    model_lines = line_matching.split(model)
    ends = [_CRLF if line.endswith(_CRLF) else _LF for line in model_lines if line.endswith(_LF)]
    lines = line_matching.split(with_lf)
    equal_pairs = line_matching.equal_pairs(line_matching.split(model.replace(_CRLF, _LF)), lines)
    model_rows = {row: model_row for model_row, row in equal_pairs}
    matched, result, model_row = set(model_rows.values()), [], -1
    for row, line in enumerate(lines):
        if row in model_rows:
            model_row = model_rows[row]
        elif model_row + 1 not in matched:  # this line replaces the model's next line
            model_row += 1
        end = ends[min(max(model_row, 0), len(ends) - 1)] if row in model_rows or not new_end else new_end
        result.append(line.replace(_LF, end))
    return b"".join(result)
