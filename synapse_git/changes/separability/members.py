"""Decide whether a use such as ``cart.total`` needs a member whose definition is left out.

A partial commit or an undo may leave out `Cart.total`, while something else is still called ``total``. We have no type
information. So the evidence is the "receiver", which is the name before the dot, or that the member has just been
renamed.

``whole`` is a file with all its changes, and ``result`` has only the changes that stay. A member's ``owner`` is its
class or type. This module does no I/O.
"""

import re

from synapse_git.changes.separability.cuts import Cut, CutVersion
from synapse_git.history.lines import line_touch_ups
from synapse_git.languages import parsers
from synapse_git.languages.source import Mention
from synapse_git.languages.symbols import Declarations, Definition

_SELF = ("self", "cls", "this", "Self")
_NOTHING = Declarations((), frozenset())


def lost_definition(user: Cut, use: Mention, supplier: Cut) -> int | None:
    """Return the index of the line in the file ``supplier`` that ``use`` needs and the result lacks, or None.

    ``user`` is the file that contains ``use``.
    """
    whole, result = _declared(supplier.whole), _declared(supplier.result)
    if whole is None or result is None:
        return None
    for member in whole.named(use.name):
        if member.is_import or _has_member(result, member):
            continue
        is_renamed = _is_renamed(supplier, member, whole, result)
        # If the class has a base that another file defines, that base may still supply the member.
        may_be_inherited = bool(member.owner and result.foreign_bases(member.owner)) and not is_renamed
        if not may_be_inherited and _is_meant(user, use, member, supplier.path, is_renamed=is_renamed):
            return supplier.whole.indexes[member.row]
    return None


def _declared(version: CutVersion) -> Declarations | None:
    return version.source.declarations() if version.path else _NOTHING


def _has_member(declared: Declarations, member: Definition) -> bool:
    owners = {member.owner, *declared.bases(member.owner)}
    return any(other.owner in owners for other in declared.named(member.name))


def _is_renamed(cut: Cut, member: Definition, whole: Declarations, result: Declarations) -> bool:
    """Return true if the result has the same definition as ``member``, under an earlier name."""
    text = cut.lines[cut.whole.indexes[member.row]].text
    for earlier in result.definitions:
        if earlier.owner != member.owner or _has_member(whole, earlier):
            continue
        swaps = line_touch_ups.swaps(cut.lines[cut.result.indexes[earlier.row]].text, text)
        if swaps and (earlier.name.encode(), member.name.encode()) in swaps:
            return True
    return False


def _is_meant(user: Cut, use: Mention, member: Definition, path: str, *, is_renamed: bool) -> bool:
    """Return true if ``use`` seems to refer to ``member``, which is defined in the file at ``path``."""
    line = user.lines[user.result.indexes[use.row]].text.decode(errors="replace")
    # Finds `cart` in `cart.total`, `cart?.total`, `cart::total` and `cart().total`.
    receivers = re.findall(rf"\b(\w+)(?:\([^()]*\))?(?:\??\.|::){re.escape(use.name)}\b", line)
    if not member.owner:
        return parsers.module_name(path) in receivers
    for receiver in receivers:
        if receiver in _SELF:
            if member.owner in _types_around(user.result, use.row):
                return True
        elif is_renamed or _is_instance(receiver, member.owner, user.result):
            return True
    return False


def _types_around(version: CutVersion, row: int) -> set[str]:
    """Return the name of the type whose method contains this row, and the names of its base types."""
    declared = _declared(version) or _NOTHING
    types = set()
    for definition in declared.around(row):
        types |= {definition.owner, *declared.bases(definition.owner)}
    return types


def _is_instance(receiver: str, owner: str, version: CutVersion) -> bool:
    """Return true if ``receiver`` is named after the type ``owner``, or the file declares or constructs it as one."""
    if receiver.replace("_", "").lower() == owner.lower():
        return True
    variable, kind = re.escape(receiver), re.escape(owner)
    # Matches `basket: Cart`, `basket = new Cart` and `Cart basket`.
    declaration = rf"\b{variable}[ :=&*]+(new |mut )?(\w+\.)?{kind}\b|\b{kind} {variable}\b"
    return bool(re.search(declaration.encode(), version.content))
