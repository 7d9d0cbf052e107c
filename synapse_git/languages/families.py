"""How names and imports work in each family of languages that we parse. A new family needs a row here."""

from __future__ import annotations

import builtins
from typing import NamedTuple


class Family(NamedTuple):
    """What a syntax tree does not show about a language.

    ``is_package_scoped``: the files of a package see each other's names without an import.
    ``predefined``: common names that no wildcard import supplies. If empty, wildcards never go along with a commit.
    ``side_effect_import``: the pattern of an import that is only there to run its module, which is group 1.
    ``standard_prefixes``: how the names of the standard library's modules begin.
    ``loose_manifests``: the pattern of the manifests' paths, if a package and its modules may have unrelated names,
    as Pillow and PIL do.
    """

    is_package_scoped: bool
    predefined: bytes = b""
    side_effect_import: bytes = b""
    standard_prefixes: tuple[str, ...] = ()
    loose_manifests: str = ""


FAMILIES = {
    "": Family(is_package_scoped=False),
    "Python": Family(
        is_package_scoped=False,
        predefined=" ".join(dir(builtins)).encode(),
        # Only a comment for the linter shows the purpose.
        side_effect_import=rb"(?:from \S+ )?import ([\w.]+).*#.*(?:F401|unused-import|noqa\s*$)",
        loose_manifests=r"requirements.*\.(txt|in)$|(pyproject\.toml|Pipfile|setup\.(py|cfg)|environment\.yml)$",
    ),
    "JavaScript": Family(
        is_package_scoped=False,
        side_effect_import=rb"""(?:import *|require\()['"]([^'"]+)""",
        standard_prefixes=("node:",),
    ),
    "Go": Family(
        is_package_scoped=True,
        side_effect_import=rb'(?:import|\s) *_ +"([^"]+)',
    ),
    "Rust": Family(
        is_package_scoped=False,
        predefined=b"Box Err None Ok Option Result Self Some String Vec assert assert_eq format println std test vec",
        standard_prefixes=("std::", "core::", "alloc::"),
    ),
    "Java": Family(
        is_package_scoped=True,
        predefined=b"Boolean Double Exception Integer Long Math Object Override String StringBuilder System var",
        standard_prefixes=("java.",),
        loose_manifests=r"(pom\.xml|build\.gradle(\.kts)?|libs\.versions\.toml)$",
    ),
}
"""By the name that `parsers.family` gives. There is no default, since a wrong guess accepts broken commits."""
