"""Decide whether a removal breaks a new use that cannot be traced to its definition through imports.

Say one side of a merge deletes the method ``total`` from the class ``Cart``. The other side adds a call of
``self.total()`` to ``class Basket(Cart)``. Git merges the two cleanly, but the call is broken. No import names
``total``, so we have to judge from the code around the call whether it meant the deleted method. The same goes for the
globals of JavaScript scripts, and for Rust's macros and inline modules.

``remover`` is the side that has removed the definition. ``user`` is not a person, but the side that has added the use.
An "owner" is the class or type that a member belongs to, here ``Cart``. Start reading at `is_lost`.
"""

import posixpath

from synapse_git.languages import parsers
from synapse_git.languages.symbols import Declarations, Definition, Form, Use
from synapse_git.merging.breaks.removals import Removal, Remover
from synapse_git.merging.breaks.side_code import SideCode, SideFile

_OWN_CRATE = ("crate", "self", "super")


def is_lost(remover: Remover, removal: Removal, user: SideCode, change: SideFile, use: Use) -> bool:
    """Return true if ``removal`` breaks ``use``, which ``user`` has added in the file ``change``.

    The use must be able to refer to the removed definition. If it certainly refers to a member of the owner, it is
    enough that the owner has lost that member. Otherwise the name must be gone from all of the remover's code in that
    language.

    Raises: CheckoutError.
    """
    # `user.after` returns what a file defines and imports, in that side's version.
    definition, using_file = removal.definition, user.after(change)
    if definition is None or definition.is_import or using_file is None:
        return False
    defining_file = user.after(user.change(removal.path))
    # If the using side's own version of the file lacks the name too, the merge changes nothing.
    if defining_file is None or not defining_file.named(use.name):
        return False
    site = _UseSite(user, change, using_file, use, removal.path)
    if not site.may_refer_to(definition):
        return False
    # A line that the using side has added may define the name itself. The use could then mean that definition.
    if user.defines_anew(use.name):
        return False
    is_member_of_owner = definition.owner and site.is_looked_up_in(definition.owner)
    # `has_left_its_type` confirms that the member is gone, and has not just moved to a base class or the constructor.
    if is_member_of_owner and remover.has_left_its_type(removal):
        return True
    return remover.is_gone_everywhere(removal)


class _UseSite:
    """One new use of a name, and the code around it.

    Args:
        change: the file that has the use.
        declarations: what that file defines and imports, on the side ``user``.
        path: the file from which a definition of the name was removed.
    """

    def __init__(self, user: SideCode, change: SideFile, declarations: Declarations, use: Use, path: str) -> None:
        self._user = user
        self._change = change
        self._declarations = declarations
        self._use = use
        self._path = path
        self._family = parsers.family(path)
        self._enclosing = declarations.around(use.row)

    def may_refer_to(self, definition: Definition) -> bool:
        """Return true if the use may refer to ``definition``."""
        use, declarations = self._use, self._declarations
        # The use has the form `self.total`. If a class in the file has `__getattr__`, it can supply any member.
        if use.form is Form.OWN:
            return not declarations.has_every_member and self._may_be_instance_of_owner(definition)
        if use.module:
            return self._may_be_in_module(definition.owner)
        # Only Java can refer to a member without `this` or `self`.
        if definition.owner:
            return self._family == "Java" and self._may_be_instance_of_owner(definition)
        # A wildcard import from another crate could supply the name.
        if self._family == "Rust":
            return all(module.startswith(_OWN_CRATE) for module in declarations.wildcards)
        # A script without imports shares its names with other scripts.
        return self._family == "JavaScript" and not declarations.imports and not definition.is_importable

    def is_looked_up_in(self, owner: str) -> bool:
        """Return true if the member is certainly looked up in the type ``owner``, or in a subclass that inherits it."""
        # The lookup searches the type that the use names. If it names none, it searches the enclosing types and their
        # bases.
        types = {self._use.module.rpartition(".")[2]}
        if not self._use.module:
            types = {found.owner for found in self._enclosing if found.owner}
            types = types.union(*map(self._declarations.bases, types))
        # Another of those types may have a member of the same name in this file.
        providers = {found.owner for found in self._declarations.named(self._use.name)}
        if owner not in types or providers & (types - {owner}):
            return False
        # So far only the type's name matches. Make sure that it is the type in the file of the removed definition.
        if self._family == "Go" or self._change.old_path == self._path:
            return True
        # `may_refer_to` has already checked that the module resolves to the file of the definition.
        if self._family == "Java" and self._use.module:
            return True
        # Follow the imports of the type's name. `links` has the (file, name) of each step, up to the definition.
        links = self._user.bindings.in_file(self._change.path, owner).links
        return (self._path, owner) in links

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
        # A "foreign" base is one that this file does not define, so it could have any member. Leave out the bases of
        # `owner` itself, since the class inherits those through `owner`.
        foreign_bases = self._declarations.foreign_bases
        bases = set[str]().union(*map(foreign_bases, around)) - foreign_bases(owner)
        return any(base.rpartition(".")[2] != owner for base in bases)
