"""One side removes or renames a definition or a module, and the other has a new use of it."""

from __future__ import annotations

import posixpath
from collections.abc import Iterator

from synapse_git.base.repo_paths import from_wire, to_wire
from synapse_git.languages import parsers
from synapse_git.languages.symbols import Definition, Form, Use
from synapse_git.merging.breaks import modules
from synapse_git.merging.breaks.removals import Removal, Remover
from synapse_git.merging.breaks.side_code import FileChange, SideCode, module_word
from synapse_git.merging.conflict import Break, lines_of
from synapse_git.merging.outlines import directory_renames

# Their imports name one file, which must have the name.
_RESOLVED = ("Python", "JavaScript")


def find(remover: Remover, user: SideCode) -> Iterator[Break]:
    """Raises: CheckoutError."""
    names = [name for name in user.gained.keys() & remover.words if remover.removals(name)]
    rows: dict[tuple[str, Removal], set[int]] = {}

    def may_matter(change: FileChange, name: str) -> bool:
        return any(_may_import(user, change, one) or remover.is_gone_everywhere(one) for one in remover.removals(name))

    for change, use in user.new_uses(names, may_matter):
        # Of a definition and the imports of it, the definition says more.
        removals = sorted(remover.removals(use.name), key=lambda one: bool(one.definition and one.definition.is_import))
        if removal := next((one for one in removals if _Case(remover, one, user, change, use).breaks()), None):
            rows.setdefault((change.path, removal), set()).add(use.row)
    for (path, removal), found in rows.items():
        successor = remover.successor(removal)
        yield Break(
            kind="gone" if removal.definition else "module",
            name=removal.name if removal.definition else parsers.module_name(removal.path),
            path=to_wire(path),
            lines=lines_of(found),
            other=to_wire(removal.path),
            new_name=successor.name,
            new_path=to_wire(successor.path),
        )


def _may_import(user: SideCode, change: FileChange, removal: Removal) -> bool:
    """Could the file import from the one of ``removal``? This parses only the base's version of it."""
    if removal.definition is None:
        return True
    if not removal.definition.is_importable:
        return False
    word = module_word(removal.path)
    is_package = posixpath.basename(removal.path).startswith(("__init__.", "index."))  # it can be imported as "."
    if is_package or word in change.lines.gained:
        return True
    before = user.before(change)
    return before is not None and any(word in f"{source.module} {source.name}" for source in before.imports)


class _Case:
    """One new use, in the file ``change`` of ``user``, and one removal of its name."""

    def __init__(self, remover: Remover, removal: Removal, user: SideCode, change: FileChange, use: Use) -> None:
        self._remover = remover
        self._removal = removal
        self._user = user
        self._change = change
        self._use = use
        self._family = parsers.family(change.path)

    def breaks(self) -> bool:
        removal, use = self._removal, self._use
        if self._family != parsers.family(removal.path) or self._is_file_deleted():
            return False
        if removal.definition is None:
            return use.form is Form.LOADED and self._names_file() and self._is_module_missing()
        if use.form is Form.LOADED or not self._has_definition(removal.definition):
            return False
        if self._is_import():
            is_needed = removal.definition.is_importable and self._names_file() and not self._is_module_replaced()
            return is_needed and not self._user.defines_anew(use.name, [removal.path])
        if not self._may_mean(removal.definition) or self._user.defines_anew(use.name, self._user.paths):
            return False
        return self._remover.is_gone_everywhere(removal)

    def _is_file_deleted(self) -> bool:
        """Then Git reports a conflict."""
        side, path = self._remover.side, self._change.old_path
        file = side.file(path) if path in side.paths and side.letter(path) == "D" else None
        return file is not None and file.kind == "deleted"

    def _has_definition(self, definition: Definition) -> bool:
        """If the user's own side lacks it, the merge changes nothing."""
        after = self._user.after(self._user.change(self._removal.path))
        return after is not None and any(one.name == definition.name for one in after.definitions)

    def _is_import(self) -> bool:
        """Will the merged file look for the name in the module that it names now?"""
        use = self._use
        if self._family not in _RESOLVED or not use.module:
            return False
        before = self._user.before(self._change)
        if use.through is None or before is None or use.through not in before.imports:
            return True
        return use.form is Form.QUALIFIED and self._remover.keeps(self._change.old_path, use.through)

    def _names_file(self) -> bool:
        return modules.names_file(self._user, self._change.path, self._use.module, self._removal.path)

    def _is_module_missing(self) -> bool:
        return bool(self._user.side.version(self._removal.path)) and not self._is_module_replaced()

    def _is_module_replaced(self) -> bool:
        """Does another file satisfy the import? The importing file may have moved along with the module."""
        side, importer = self._remover.side, self._change.path
        if self._removal.path not in side.paths or side.letter(self._removal.path) != "D":
            return False
        file = side.file(importer) if importer in side.paths else None
        if file and file.kind == "moved":
            importer = from_wire(file.renamed)
        elif directory := directory_renames.new_name(self._user.code.contents, side, posixpath.dirname(importer)):
            importer = posixpath.join(directory, posixpath.basename(importer))
        return modules.may_resolve(self._user.code.contents, side, importer, self._use.module, self._removal.path)

    def _may_mean(self, definition: Definition) -> bool:
        use, change, path = self._use, self._change, self._removal.path
        after = self._user.after(change)
        if after is None or (after.has_every_name and use.form is not Form.QUALIFIED):
            return False
        if use.form is Form.OWN:
            return not after.has_every_member and self._knows_owner(definition)
        if definition.is_import:
            return use.form is Form.PLAIN and change.old_path == path
        if use.module:
            is_owner = use.module.rpartition(".")[2] == definition.owner
            if self._family == "Rust" and definition.owner:
                return is_owner and (use.module == definition.owner or self._names_file())
            return (not definition.owner or self._family == "Java") and self._names_file()
        if definition.owner:  # only Java reaches a member without `this`
            return self._family == "Java" and self._knows_owner(definition)
        if self._family in ("Go", "Java"):
            return _package(change.path) == _package(path)
        # In JavaScript, only a script without imports and exports shares its names with other files.
        return self._family != "JavaScript" or change.old_path == path or not after.imports

    def _knows_owner(self, definition: Definition) -> bool:
        """Could ``self`` be of the class that had the member, or of a subclass?"""
        is_special = definition.name.startswith("__") and definition.name.endswith("__")
        if not definition.owner or is_special:
            return False
        if self._family == "Go" and _package(self._change.path) != _package(self._removal.path):
            return False
        if self._has_other_base(definition.owner):
            return False
        return bool(self._user.code.mentions(self._change.path, self._change.new, definition.owner))

    def _has_other_base(self, owner: str) -> bool:
        """Could the class around the use inherit the member from another class than ``owner``?"""
        after = self._user.after(self._change)
        if after is None:
            return True
        around = [one.name for one in after.definitions if self._use.row in one.rows]
        if owner in around:
            return False
        bases = {base for name in around for base in after.foreign_bases(name)} - after.foreign_bases(owner)
        return any(base.rpartition(".")[2] != owner for base in bases)


def _package(path: str) -> str:
    """Java keeps the tests of a package in a tree of their own."""
    return posixpath.dirname(path).replace("src/test/java", "src/main/java")
