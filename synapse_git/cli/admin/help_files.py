"""Put the manual page and the completion scripts where ``man`` and the shells look for a user's own."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Mapping
from contextlib import suppress
from typing import Protocol

from synapse_git.base import files, hub_process, texts
from synapse_git.cli.admin import completion_scripts

# By shell: its script below the data directory.
_SCRIPTS = {
    "bash": "bash-completion/completions/synapse-git",
    "zsh": "zsh/site-functions/_synapse-git",
    "fish": "fish/vendor_completions.d/synapse-git.fish",
}
# Git turns `git synapse --help` into `man git-synapse`.
_PAGES = ("man1/synapse-git.1", "man1/git-synapse.1")
_PAGE_START = ".TH SYNAPSE-GIT 1"
_MAX_SCRIPT_BYTES = 1 << 16


class Documented(Protocol):
    """The program's group of commands."""

    def manual(self) -> str: ...


def install(program: Documented, env: Mapping[str, str]) -> list[str]:
    """Write the files, and return their paths. A link or somebody else's file stays. Raises: OSError."""
    page = program.manual()
    contents = dict.fromkeys(_pages(env), page)
    for shell, path in _scripts(env).items():
        contents[path] = completion_scripts.script(shell)
    ours = existing(env)
    written = [path for path in contents if not os.path.lexists(path) or path in ours]
    for path in written:
        os.makedirs(os.path.dirname(path), exist_ok=True)
        files.write(path, f"{contents[path]}\n".encode(), 0o644)
    return written


def paths(env: Mapping[str, str]) -> list[str]:
    """Where the files belong. install.sh names those that `install` has left alone."""
    return [*_pages(env), *_scripts(env).values()]


def existing(env: Mapping[str, str]) -> list[str]:
    """The paths of those that are installed. A script that the user has edited is no longer ours."""
    found = [path for path in _pages(env) if _start_of(path).startswith(_PAGE_START)]
    for shell, path in _scripts(env).items():
        if (text := _start_of(path)) and completion_scripts.is_unchanged(shell, text):
            found.append(path)
    return found


def uninstall(env: Mapping[str, str]) -> list[str]:
    """Remove the files, and the directories that this leaves empty. Returns the files' paths. Raises: OSError."""
    removed = existing(env)
    for path in removed:
        files.remove(path)
        with suppress(OSError):
            os.removedirs(os.path.dirname(path))
    return removed


def hints(env: Mapping[str, str]) -> list[str]:
    """What the user still has to set, so that the files are found."""
    lines = []
    if os.path.basename(env.get("SHELL", "")) == "zsh":
        directory = texts.shell(os.path.dirname(_scripts(env)["zsh"]))
        lines.append(f"For completion in zsh, add this to ~/.zshrc before compinit: fpath+=({directory})")
    if shutil.which("man", path=env.get("PATH")) and not _is_page_found(env):
        directory = texts.shell(f"{_prefixes(env)[0]}/share/man")
        setting = f"export MANPATH={directory}:$MANPATH"
        lines.append(f"For `git synapse --help`, add this to your shell's start-up file: {setting}")
    return lines


def _is_page_found(env: Mapping[str, str]) -> bool:
    """``man`` looks beside each directory on PATH, and in those of MANPATH."""
    on_path, searched = env.get("PATH", "").split(":"), env.get("MANPATH", "").split(":")
    return any(f"{prefix}/bin" in on_path or f"{prefix}/share/man" in searched for prefix in _prefixes(env))


def _prefixes(env: Mapping[str, str]) -> list[str]:
    """``~/.local``, and the virtualenv that holds the program: with plain pip, only that one's ``bin`` is on PATH."""
    prefixes = [f"{hub_process.home(env).rstrip('/')}/.local"]
    if sys.prefix != sys.base_prefix and __file__.startswith(f"{sys.prefix}/") and os.access(sys.prefix, os.W_OK):
        prefixes.append(sys.prefix)
    return prefixes


def _pages(env: Mapping[str, str]) -> list[str]:
    return [f"{prefix}/share/man/{page}" for prefix in _prefixes(env) for page in _PAGES]


def _scripts(env: Mapping[str, str]) -> dict[str, str]:
    data = env.get("XDG_DATA_HOME", "").rstrip("/")
    if not os.path.isabs(data):
        data = f"{_prefixes(env)[0]}/share"
    return {shell: f"{data}/{script}" for shell, script in _SCRIPTS.items()}


def _start_of(path: str) -> str:
    """The start of the file; '' if it cannot be read, or is a link, which a package manager may have made."""
    if os.path.islink(path):
        return ""
    try:
        return files.read(path, _MAX_SCRIPT_BYTES).decode("utf-8", "replace")
    except OSError:
        return ""
