"""Find imports of a JavaScript default export that a partial commit or an undo would leave out.

In `import Cart from "./basket"`, the importer chooses the name. The import and the export need not share a word, so the
check in `names` misses the dependency. The "result" is the code without the left-out changes.
"""

import re
from collections.abc import Iterator, Sequence

from synapse_git.base import repo_paths
from synapse_git.changes.separability import names
from synapse_git.changes.separability.cuts import Cut, Dependency
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.languages import parsers
lazy from synapse_git.changes.separability.imports import CutImports

_EXPORT = re.compile(rb"\bexport\s+default\b|\bdefault\s*[,}]|\bmodule\.exports\b")
# Matches `import Cart from "./basket"` and `export { default as Cart } from "./basket"`. Group 1 is the module.
_IMPORT = re.compile(
    rb"""^[ \t]*(?:import\s+(?:type\s+)?(?!type\b)[\w$]+|(?:import|export)\s*\{[^}]*?\bdefault\b)"""
    rb"""[^;"']*?\bfrom\s*["']([^"']+)""",
    re.MULTILINE,
)


def find_dependencies(tree: WorkingTree, cuts: Sequence[Cut]) -> Iterator[Dependency]:
    """Yield a dependency for each new import of a left-out default export. Raises: CheckoutError.

    ``cuts`` has all changed text files, including those that are kept or left out completely.
    """
    scripts = [cut for cut in cuts if parsers.family(cut.path) == "JavaScript" and cut.paths.result]
    exporters = {cut.path: lines for cut in scripts if (lines := _left_out_exports(cut))}
    if not exporters:
        return
    imports = CutImports(tree, cuts)
    for cut in scripts:
        for index, module in _added_imports(cut):
            # The suppliers are the changed files that define or re-export the name, if the result lacks it.
            for supplier in imports.suppliers(cut, module, "default") or ():
                if supplier.path in exporters:
                    _, left_out = supplier.sides(exporters[supplier.path])
                    detail = f"it uses the default export of {repo_paths.show(supplier.path)}, which would be missing"
                    yield Dependency(
                        cut.path, cut.line_number(index), "name", cut.lines[index].added_by, left_out, detail
                    )


def _left_out_exports(cut: Cut) -> list[int]:
    left_out = (index for index in cut.whole.indexes if not cut.selection.kept[index])
    return [index for index in left_out if _EXPORT.search(cut.lines[index].text)]


def _added_imports(cut: Cut) -> Iterator[tuple[int, str]]:
    """Yield the index of the first added line and the module, for each default import that has an added line."""
    added = set(names.added_code(cut))
    for statement in _IMPORT.finditer(cut.content) if added else ():
        first_row = cut.content.count(b"\n", 0, statement.start())
        indexes = cut.result.indexes[first_row : first_row + statement[0].count(b"\n") + 1]
        if added_indexes := added.intersection(indexes):
            yield min(added_indexes), statement[1].decode(errors="replace")
