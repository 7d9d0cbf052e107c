"""Find the files by which a Python environment imports a project from its sources: ``.pth`` files and finders."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import hub_process
from synapse_git.isolation import mirror

_IMPORT = ("import ", "import\t")
_QUOTED_PATH = re.compile(r"""['"](/[^'"\n]+)['"]""")
# Also within a shell line.
_PREFIX_OF_PROGRAM = re.compile(r"""(?:^|(?<=[\s'"=;:(]))(/[^\s'";:]+)/bin\b""")


class StartupFiles(NamedTuple):
    """What Python reads from one ``site-packages`` when it starts.

    ``directories``: those that ``.pth`` files add to the search path, absolute. ``code``: by file name, the lines of
    ``.pth`` files that are run, and the modules that these import, such as the finders of setuptools.
    """

    directories: list[str]
    code: dict[str, str]

    @property
    def paths_in_code(self) -> list[str]:
        return [path for text in self.code.values() for path in _QUOTED_PATH.findall(text)]


def prefixes_in_use(env: Mapping[str, str], words: Sequence[str] = ("python",)) -> list[str]:
    """The virtualenvs and installations of Python that the command ``words`` may use with ``env``."""
    folders = [folder for folder in env.get("PATH", "").split(":") if folder.startswith("/")]
    names = ("python", "python3", *([] if "/" in words[0] else words[:1]))
    firsts = (next((folder for folder in folders if os.path.exists(f"{folder}/{name}")), "") for name in names)
    prefixes = [os.path.dirname(folder.rstrip("/")) for folder in (*firsts, os.path.dirname(words[0]))]
    prefixes += [prefix for word in words for prefix in _PREFIX_OF_PROGRAM.findall(word)]
    prefixes += [env.get(name, "") for name in ("VIRTUAL_ENV", "UV_PROJECT_ENVIRONMENT")]
    prefixes.append(f"{hub_process.home(env)}/.local")
    return [*dict.fromkeys(os.path.normpath(prefix) for prefix in prefixes if prefix.startswith("/"))]


def site_packages(prefix: str) -> list[str]:
    """Those of the virtualenv or installation at ``prefix``."""
    with suppress(OSError):
        candidates = (f"{prefix}/lib/{name}/site-packages" for name in sorted(os.listdir(f"{prefix}/lib")))
        return [*filter(os.path.isdir, candidates)]
    return []


def startup_files(site: str) -> StartupFiles:
    """A file that cannot be read counts as empty, as it does for Python."""
    startup = StartupFiles([], {})
    for name in sorted(name for name in os.listdir(site) if name.endswith(".pth") and not name.startswith(".")):
        lines = [line.rstrip() for line in _text(f"{site}/{name}").splitlines() if line.strip() and line[0] != "#"]
        paths = (line for line in lines if not line.startswith(_IMPORT))
        startup.directories.extend(os.path.normpath(os.path.join(site, path)) for path in paths)
        if code := "".join(f"{line}\n" for line in lines if line.startswith(_IMPORT)):
            startup.code[name] = code
            modules = (f"{module}.py" for module in re.findall(r"\bimport\s+(\w+)", code))
            startup.code.update({module: text for module in modules if (text := _text(f"{site}/{module}"))})
    return startup


def paths_in(prefix: str) -> list[str]:
    """Every path that the environment at ``prefix`` may import sources from."""
    startups = map(startup_files, site_packages(prefix))
    return [path for startup in startups for path in (*startup.directories, *startup.paths_in_code)]


def _text(path: str) -> str:
    try:
        return os.fsdecode(mirror.read(path))
    except OSError:
        return ""
