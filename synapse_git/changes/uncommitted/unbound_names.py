"""Find where a file uses names that only an import could supply.

This module does no I/O.
"""

import re
from collections.abc import Collection, Sequence

from synapse_git.changes.uncommitted import separation
from synapse_git.history.lines.line_owners import Line
from synapse_git.languages import parsers
from synapse_git.languages.source import Mention, Role


def uses(path: str, lines: Sequence[Line], names: Collection[bytes]) -> dict[bytes, list[Line]]:
    """Return, for each of ``names``, the lines that use the name although the file does not define it for them."""
    if not names:
        return {}
    by_name: dict[str, list[Mention]] = {name.decode(errors="replace"): [] for name in names}
    for mention in parsers.mentions(path, separation.join([line.text for line in lines]), by_name):
        if mention.name in by_name and mention.row < len(lines):
            by_name[mention.name].append(mention)
    family = parsers.family(path)
    found = {}
    for name in names:
        mentions = by_name[name.decode(errors="replace")]
        rows = [use.row for use in mentions if _is_unbound(family, use, mentions, lines[use.row])]
        found[name] = [lines[row] for row in sorted(rows)]
    return found


def _is_unbound(family: str, use: Mention, mentions: Sequence[Mention], line: Line) -> bool:
    name = use.name.encode()
    # `REACHES` is a use as a member, as in `cart.total`. `USES` is a use of the plain name.
    if family == "Java" and use.role is Role.REACHES:
        # Apart from the missing dot, a call of a statically imported method looks like a call of a member.
        return line.text.count(name) > line.text.count(b"." + name) and not use.bindings(mentions)
    if use.role is not Role.USES:
        return False
    # In Rust, a local variable `io` does not shadow the module in `io::stdin()`.
    if family == "Rust" and name.islower() and name + b"::" in line.text:
        # `LOADS` marks the name of an imported module.
        import_rows = {other.row for other in mentions if other.role is Role.LOADS}
        mentions = [other for other in mentions if not other.scopes or other.row in import_rows]
    elif family == "Go":
        mentions = [other for other in mentions if not _is_declared_later(other, use, line)]
    return not use.bindings(mentions)


def _is_declared_later(variable: Mention, use: Mention, line: Line) -> bool:
    """Return true if ``variable`` is a local Go variable that is not yet in scope at ``use``.

    Such a variable exists only after its declaration. So ``url := url.Parse(text)`` still needs the package ``url``.
    """
    if not variable.scopes or variable.row < use.row:
        return False
    name = re.escape(use.name.encode())
    in_declaration = rb"\b%b([\w, ]*:=[^;{]*| [*\[\]]*)\b%b\." % (name, name)
    return variable.row > use.row or bool(re.search(in_declaration, line.text))
