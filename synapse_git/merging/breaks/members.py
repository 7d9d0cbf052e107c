"""Judge the uses that no import leads to: members, scripts' globals, and Rust's macros and inline modules."""

from __future__ import annotations

import posixpath

from synapse_git.languages import parsers
from synapse_git.languages.symbols import Declarations, Definition, Form, Use
from synapse_git.merging.breaks.removals import Removal, Remover
from synapse_git.merging.breaks.side_code import SideCode, SideFile

_OWN_CRATE = ("crate", "self", "super")


def is_lost(remover: Remover, removal: Removal, user: SideCode, change: SideFile, use: Use) -> bool:
    """Does the removal break this new use in a file of ``user``? Raises: CheckoutError."""
    definition, after = removal.definition, user.after(change)
    if definition is None or definition.is_import or after is None:
        return False
    defining = user.after(user.change(removal.path))
    if defining is None or not defining.named(use.name):  # then the merge changes nothing
        return False
    case = _Case(user, change, after, use, removal.path)
    if not case.may_mean(definition) or user.defines_anew(use.name):
        return False
    if definition.owner and case.is_on(definition.owner) and remover.has_left_its_type(removal):
        return True
    return remover.is_gone_everywhere(removal)


class _Case:
    """One use, and the ``path`` of a removed definition of its name."""

    def __init__(self, user: SideCode, change: SideFile, after: Declarations, use: Use, path: str) -> None:
        self._user = user
        self._change = change
        self._after = after
        self._use = use
        self._path = path
        self._family = parsers.family(path)
        self._around = after.around(use.row)

    def may_mean(self, definition: Definition) -> bool:
        use, after = self._use, self._after
        if use.form is Form.OWN:
            return not after.has_every_member and self._knows_owner(definition)
        if use.module:
            return self._may_be_in_module(definition.owner)
        if definition.owner:  # only Java reaches a member without `this`
            return self._family == "Java" and self._knows_owner(definition)
        if self._family == "Rust":
            return all(module.startswith(_OWN_CRATE) for module in after.wildcards)
        # A script without imports shares its names with other scripts.
        return self._family == "JavaScript" and not after.imports and not definition.is_importable

    def is_on(self, owner: str) -> bool:
        """Is it certain that the member is looked up in this very type, or in a subclass without it?"""
        types = {self._use.module.rpartition(".")[2]}
        if not self._use.module:
            types = {found.owner for found in self._around if found.owner}
            types = types.union(*map(self._after.bases, types))
        providers = {found.owner for found in self._after.named(self._use.name)}
        if owner not in types or providers & (types - {owner}):
            return False
        if self._family == "Go" or self._change.old_path == self._path:
            return True
        if self._family == "Java" and self._use.module:  # `may_mean` has resolved it
            return True
        return (self._path, owner) in self._user.bindings.in_file(self._change.path, owner).links

    def _may_be_in_module(self, owner: str) -> bool:
        module, resolver = self._use.module, self._user.bindings.resolver
        if self._family == "Java":
            return self._path in resolver.resolve(self._change.path, module)
        if self._family != "Rust" or owner not in ("", module.rpartition(".")[2]):
            return False
        head = module.partition(".")[0]
        return head in (*_OWN_CRATE, owner, parsers.module_name(self._path)) or head in resolver.crates

    def _knows_owner(self, definition: Definition) -> bool:
        """Could ``self`` be of the class that had the member, or of a subclass?"""
        is_special = definition.name.startswith("__") and definition.name.endswith("__")
        if not definition.owner or is_special:
            return False
        if self._family == "Go" and posixpath.dirname(self._change.path) != posixpath.dirname(self._path):
            return False
        if self._has_other_base(definition.owner):
            return False
        return bool(self._user.code.mentions(self._change.path, self._change.new, definition.owner))

    def _has_other_base(self, owner: str) -> bool:
        """Could the class around the use inherit the member from another class than ``owner``?"""
        around = [found.name for found in self._around]
        if owner in around:
            return False
        bases = set[str]().union(*map(self._after.foreign_bases, around)) - self._after.foreign_bases(owner)
        return any(base.rpartition(".")[2] != owner for base in bases)
