"""Find how a Python environment imports a project from its sources: by ``.pth`` files, finders and links."""

import json
import os
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple
from urllib.parse import unquote

from synapse_git.base import files, hub_process
from synapse_git.isolation.files import mirror

_QUOTED_PATH = re.compile(r"""['"](/[^'"\n]+)['"]""")
# Finds `/opt/venv` in `/opt/venv/bin/pytest`, also inside a shell line such as `cd x && /opt/venv/bin/pytest`.
_PREFIX_OF_PROGRAM = re.compile(r"""(?:^|(?<=[\s'"=;:(]))(/[^\s'";:]+)/bin\b""")


class StartupFiles(NamedTuple):
    """What Python reads from one ``site-packages`` directory when it starts.

    Attributes:
        directories: the absolute directories that ``.pth`` files add to the search path.
        code: the code that runs, by file name. It consists of the ``import`` lines of ``.pth`` files and the modules
            that those lines import, such as the finders of setuptools.
    """

    directories: list[str]
    code: dict[str, str]

    @property
    def paths_in_code(self) -> list[str]:
        return [*_QUOTED_PATH.findall(text) for text in self.code.values()]


def prefixes_in_use(env: Mapping[str, str], words: Sequence[str] = ("python",)) -> list[str]:
    """Return the virtualenvs and Python installations that the command ``words`` may use with ``env``."""
    folders = [folder for folder in env.get("PATH", "").split(":") if folder.startswith("/")]
    names = ("python", "python3", *([] if "/" in words[0] else words[:1]))
    program_folders = (next((folder for folder in folders if os.path.exists(f"{folder}/{name}")), "") for name in names)
    prefixes = [os.path.dirname(folder.rstrip("/")) for folder in (*program_folders, os.path.dirname(words[0]))]
    prefixes += [*_PREFIX_OF_PROGRAM.findall(word) for word in words]
    prefixes += [env.get(name, "") for name in ("VIRTUAL_ENV", "UV_PROJECT_ENVIRONMENT")]
    prefixes.append(f"{hub_process.home(env)}/.local")
    return [*dict.fromkeys(os.path.normpath(prefix) for prefix in prefixes if prefix.startswith("/"))]


def site_packages(prefix: str) -> list[str]:
    """Return the ``site-packages`` directories of the virtualenv or installation at ``prefix``."""
    candidates = (f"{prefix}/lib/{name}/site-packages" for name in sorted(files.names_in(f"{prefix}/lib")))
    return [*filter(os.path.isdir, candidates)]


def path_files(site: str) -> dict[str, list[str]]:
    """Return the lines of each ``.pth`` file in ``site`` by file name, without comments and blank lines.

    A file that cannot be read counts as empty, as it does for Python.
    """
    lines = {}
    for name in sorted(name for name in os.listdir(site) if name.endswith(".pth") and not name.startswith(".")):
        text = _text(f"{site}/{name}").removeprefix("\ufeff")
        lines[name] = [line.rstrip() for line in text.splitlines() if line.strip() and line[0] != "#"]
    return lines


def is_code(line: str) -> bool:
    """Return true if Python executes this line of a ``.pth`` file. Any other line names a directory."""
    return line.startswith(("import ", "import\t"))


def startup_files(site: str) -> StartupFiles:
    startup = StartupFiles([], {})
    for name, lines in path_files(site).items():
        paths = (line for line in lines if not is_code(line))
        startup.directories.extend(os.path.normpath(os.path.join(site, path)) for path in paths)
        if code := "".join(f"{line}\n" for line in lines if is_code(line)):
            startup.code[name] = code
            modules = (f"{module}.py" for module in re.findall(r"\bimport\s+(\w+)", code))
            startup.code.update({module: text for module in modules if (text := _text(f"{site}/{module}"))})
    return startup


def paths_in(prefix: str) -> list[str]:
    """Return every path that the environment at ``prefix`` may import sources from."""
    paths = []
    for site in site_packages(prefix):
        startup = startup_files(site)
        paths += [*startup.directories, *startup.paths_in_code, *linked_packages(site).values()]
    return paths


def linked_packages(site: str) -> dict[str, str]:
    """Map each symlink in ``site`` and in its namespace packages to its real target. The keys are relative to ``site``.

    Flit installs a project as such a symlink.
    """
    links = {}
    for entry in _entries(site):
        is_plain_directory = entry.is_dir(follow_symlinks=False) and entry.name.isidentifier()
        is_namespace = is_plain_directory and not os.path.exists(f"{entry.path}/__init__.py")
        for candidate in _entries(entry.path) if is_namespace else [entry]:
            if candidate.is_symlink():
                links[os.path.relpath(candidate.path, site)] = os.path.realpath(candidate.path)
    return links


def distributions(prefix: str) -> dict[str, str]:
    """Map the name of each installed package to its ``NAME-VERSION.dist-info`` folder."""
    entries = (*_entries(site) for site in site_packages(prefix))
    return {entry.name.partition("-")[0].lower(): entry.path for entry in entries if entry.name.endswith(".dist-info")}


def snapshots(prefix: str) -> dict[str, str]:
    """Map each package that was installed from a directory, but not as editable, to that directory. See PEP 610."""
    directories = {}
    for name, folder in distributions(prefix).items():
        with suppress(OSError, ValueError, LookupError, TypeError, AttributeError):
            origin = json.loads(mirror.read(f"{folder}/direct_url.json"))
            if not origin["dir_info"].get("editable"):
                directories[name] = path_of_url(origin.get("url", ""))
    return directories


def path_of_url(url: str) -> str:
    """Return the path in a ``file:`` URL, or '' for any other URL."""
    return unquote(url.removeprefix("file://"), errors="surrogateescape") if url.startswith("file:///") else ""


def _entries(directory: str) -> list[os.DirEntry[str]]:
    with suppress(OSError), os.scandir(directory) as listing:
        return [*listing]
    return []


def _text(path: str) -> str:
    return os.fsdecode(files.read_or_empty(path))
