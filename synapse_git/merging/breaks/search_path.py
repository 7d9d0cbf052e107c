"""Guess whether an import of a deleted Python module may still work, because the module has only moved.

The repository does not record Python's search path, so the answer cannot be certain.
"""

import posixpath
from collections.abc import Iterable

from synapse_git.languages.imports.project_files import ProjectFiles, directories
from synapse_git.languages.imports.resolver import SOURCE_ROOTS, relative_target


def may_be_replaced(files: ProjectFiles, added: Iterable[str], importer: str, module: str, deleted: str) -> bool:
    """Return true if one of the ``added`` files could satisfy an import that used to find the file ``deleted``."""
    stems = [posixpath.splitext(path)[0] + "/" for path in added]
    if module.startswith("."):
        return any(stem.startswith(f"{relative_target(importer, module)}/") for stem in stems)
    wanted = f"{module.replace('.', '/')}/"
    # A script finds a module in its own directory without any configuration. Any other importer relies on a search
    # path, which may have been changed along with the move.
    was_beside = posixpath.dirname(importer) == posixpath.dirname(deleted)
    for stem in stems:
        for root in directories(stem):
            if not stem.startswith(posixpath.join(root, wanted)):
                continue
            if root in directories(importer) or posixpath.basename(root) in SOURCE_ROOTS:
                return True
            if not was_beside and not files.has(f"{root}/__init__.py"):
                return True
    return False
