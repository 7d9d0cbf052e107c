"""Describe how names and imports work in each family of languages that we parse.

A family is a group of languages whose files can use each other's names, such as JavaScript and TypeScript. A new family
needs an entry in `FAMILIES`.
"""

import builtins
from typing import NamedTuple


class Family(NamedTuple):
    """The facts about a language family that a syntax tree does not show.

    Attributes:
        is_package_scoped: true if the files of a package see each other's names without an import.
        predefined: common built-in names, separated by spaces. When only some of a file's changed lines are committed,
            they may use a name of unknown origin. Unless that name is listed here, the commit also includes a wildcard
            import, which may supply the name. If this is empty, a wildcard import is never included.
        side_effect_import: a regular expression for an import that exists only to run its module. Group 1 is the
            module.
        standard_prefixes: the prefixes of module names in the standard library.
        loose_manifests: a regular expression for the paths of dependency manifests. It is set only if a package and its
            modules can have unrelated names, like Pillow and PIL.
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
        # In Python, only a linter comment such as `noqa: F401` shows that an import is there for its side effects.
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
"""The keys are the results of `parsers.family`. There is no default: a wrong guess would accept broken commits."""
