"""Python's search path is not in the repository, so a moved module may still be found."""

from __future__ import annotations

import posixpath
from collections.abc import Iterable

from synapse_git.languages.imports.project_files import ProjectFiles, directories
from synapse_git.languages.imports.resolver import SOURCE_ROOTS, relative_target


def may_be_replaced(files: ProjectFiles, added: Iterable[str], importer: str, module: str, deleted: str) -> bool:
    """Could one of the ``added`` files satisfy an import of the ``deleted`` one?"""
    stems = [posixpath.splitext(path)[0] + "/" for path in added]
    if module.startswith("."):
        return any(stem.startswith(f"{relative_target(importer, module)}/") for stem in stems)
    wanted = f"{module.replace('.', '/')}/"
    # A script finds the module beside it by itself. Any other importer's search path may have changed too.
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
