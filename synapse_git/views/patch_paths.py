"""Decode file names as Git writes them in a patch."""

import codecs
import re

from synapse_git.base import repo_paths

_QUOTED = re.compile(r'"(?:[^"\\]|\\[abtnvfr"\\]|\\[0-3][0-7]{2})*"')


def unquoted(name: str) -> str:
    """Undo the C-style quoting that Git uses for a name with unusual bytes. Any other name stays as it is."""
    if not _QUOTED.fullmatch(name):
        return name
    return repo_paths.from_bytes(codecs.decode(repo_paths.to_bytes(name[1:-1]), "unicode_escape").encode("latin-1"))
