"""Give a text the line ends that it had in the worktree. Git stores many files with LF, whatever they have there."""

from __future__ import annotations

from synapse_git.history.lines import line_matching

_LF, _CRLF = b"\n", b"\r\n"


def candidates(checked_out: bytes, model: bytes | None, size: int) -> list[bytes]:
    """What the text may have looked like, the likeliest first. The list ends with ``checked_out``, Git's form of it.

    ``model``: a version of the file as it stood in the worktree. ``size``: what the text's size was there, or 0.
    """
    if b"\0" in checked_out or _LF not in checked_out:
        return [checked_out]
    has_only_lf = _CRLF not in checked_out and _CRLF not in (model or b"")
    if has_only_lf and size <= len(checked_out):  # every other candidate is longer
        return [checked_out]
    plain = checked_out.replace(_CRLF, _LF)
    modelled = [_like(plain, model, end) for end in (None, _CRLF, _LF)] if model and _LF in model else []
    every = [*modelled, checked_out, plain, plain.replace(_LF, _CRLF)]
    likely = [*dict.fromkeys([*(text for text in every if len(text) == size), *every])]
    return likely[: likely.index(checked_out) + 1]


def are_all_that_differs(text: bytes, other: bytes) -> bool:
    """Are the two texts equal, apart from their line ends?"""
    return text.replace(_CRLF, _LF) == other.replace(_CRLF, _LF)


def _like(plain: bytes, model: bytes, new_end: bytes | None) -> bytes:
    """Lines of ``model`` keep their ends. Others get ``new_end``, or that of the line they replace or follow."""
    if model.count(_CRLF) == (model.count(_LF) if new_end == _CRLF else 0) and (new_end or _CRLF not in model):
        return plain.replace(_LF, new_end or _LF)
    old = line_matching.split(model)
    ends = [_CRLF if line.endswith(_CRLF) else _LF for line in old if line.endswith(_LF)]
    lines = line_matching.split(plain)
    same = {new: at for at, new in line_matching.equal_pairs(line_matching.split(model.replace(_CRLF, _LF)), lines)}
    matched, result, at = set(same.values()), [], -1
    for number, line in enumerate(lines):
        at = same.get(number, at if at + 1 in matched else at + 1)
        end = ends[min(max(at, 0), len(ends) - 1)] if number in same or not new_end else new_end
        result.append(line.replace(_LF, end))
    return b"".join(result)
