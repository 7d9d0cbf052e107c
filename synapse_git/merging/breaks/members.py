"""Decide whether a removal breaks a new use that cannot be traced to its definition through imports.

Such uses include members (``self.total``), the globals of JavaScript scripts, and Rust's macros and inline modules. Of
the two sides of a merge, ``remover`` has removed the definition, and ``user`` has added the use. An "owner" is the
class or type that a member belongs to.
"""

from __future__ import annotations

import posixpath

from synapse_git.languages import parsers
from synapse_git.languages.symbols import Declarations, Definition, Form, Use
from synapse_git.merging.breaks.removals import Removal, Remover
from synapse_git.merging.breaks.side_code import SideCode, SideFile

_OWN_CRATE = ("crate", "self", "super")


def is_lost(remover: Remover, removal: Removal, user: SideCode, change: SideFile, use: Use) -> bool:
    """Return true if ``removal`` breaks this new use in a file of ``user``. Raises: CheckoutError."""
    definition, after = removal.definition, user.after(change)
    if definition is None or definition.is_import or after is None:
        return False
    defining = user.after(user.change(removal.path))
    # If the using side's own version of the file lacks the name too, the merge changes nothing.
    if defining is None or not defining.named(use.name):
        return False
    case = _Case(user, change, after, use, removal.path)
    if not case.may_mean(definition) or user.defines_anew(use.name):
        return False
    if definition.owner and case.is_on(definition.owner) and remover.has_left_its_type(removal):
        return True
    return remover.is_gone_everywhere(removal)


class _Case:
    """One use of a name, together with the ``path`` of the file from which a definition of that name was removed."""

    def __init__(self, user: SideCode, change: SideFile, after: Declarations, use: Use, path: str) -> None:
        self._user = user
        self._change = change
        self._after = after
        self._use = use
        self._path = path
        self._family = parsers.family(path)
        self._enclosing = after.around(use.row)

    def may_mean(self, definition: Definition) -> bool:
        """Return true if the use may refer to ``definition``."""
        use, after = self._use, self._after
        if use.form is Form.OWN:
            return not after.has_every_member and self._may_be_instance_of_owner(definition)
        if use.module:
            return self._may_be_in_module(definition.owner)
        # Only Java can refer to a member without `this` or `self`.
        if definition.owner:
            return self._family == "Java" and self._may_be_instance_of_owner(definition)
        if self._family == "Rust":
            return all(module.startswith(_OWN_CRATE) for module in after.wildcards)
        # A script without imports shares its names with other scripts.
        return self._family == "JavaScript" and not after.imports and not definition.is_importable

    def is_on(self, owner: str) -> bool:
        """Return true if the member is certainly looked up in the type ``owner``, or in a subclass that inherits it."""
        types = {self._use.module.rpartition(".")[2]}
        if not self._use.module:
            types = {found.owner for found in self._enclosing if found.owner}
            types = types.union(*map(self._after.bases, types))
        providers = {found.owner for found in self._after.named(self._use.name)}
        if owner not in types or providers & (types - {owner}):
            return False
        if self._family == "Go" or self._change.old_path == self._path:
            return True
        # `may_mean` has already checked that the module resolves to the file of the definition.
        if self._family == "Java" and self._use.module:
            return True
        return (self._path, owner) in self._user.bindings.in_file(self._change.path, owner).links

    def _may_be_in_module(self, owner: str) -> bool:
        """Return true if the module that the use names may contain the definition. This covers only Java and Rust."""
        module, resolver = self._use.module, self._user.bindings.resolver
        if self._family == "Java":
            return self._path in resolver.resolve(self._change.path, module)
        if self._family != "Rust" or owner not in ("", module.rpartition(".")[2]):
            return False
        head = module.partition(".")[0]
        return head in (*_OWN_CRATE, owner, parsers.module_name(self._path)) or head in resolver.crates

    def _may_be_instance_of_owner(self, definition: Definition) -> bool:
        """Return true if ``self`` could be an instance of the class that had the member, or of a subclass."""
        is_special = definition.name.startswith("__") and definition.name.endswith("__")
        if not definition.owner or is_special:
            return False
        if self._family == "Go" and posixpath.dirname(self._change.path) != posixpath.dirname(self._path):
            return False
        if self._has_other_base(definition.owner):
            return False
        return bool(self._user.code.mentions(self._change.path, self._change.new, definition.owner))

    def _has_other_base(self, owner: str) -> bool:
        """Return true if the class around the use could inherit the member from a class other than ``owner``."""
        around = [found.name for found in self._enclosing]
        if owner in around:
            return False
        bases = set[str]().union(*map(self._after.foreign_bases, around)) - self._after.foreign_bases(owner)
        return any(base.rpartition(".")[2] != owner for base in bases)
