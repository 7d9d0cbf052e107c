"""The reader of Git's configuration. Git itself lists it, so includes and their conditions count as they do for Git."""

from __future__ import annotations

import os
import re
import threading
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, NamedTuple

from synapse_git.base import files, hub_process, layout
from synapse_git.base.bounded import trim
from synapse_git.repo import git, settings

if TYPE_CHECKING:
    from synapse_git.repo.config_places import Places

_OF_A_CHECKOUT = re.compile(
    r"core\.(ignorecase|precomposeunicode|hookspath)|synapse\..*|remote\..*\.url|merge\..*\.driver"
)
_LIST = ("config", "-z", "--list", "--show-scope", "--show-origin")
_MAX_CACHED = 1000


class ConfigEntry(NamedTuple):
    """One line of the configuration. A key without ``=`` has the value ``true``.

    ``scope``: such as ``global`` or ``local``. ``file``: absolute, or relative to the checkout's root.
    ``key``: as Git prints it, in lower case but for its middle part.
    """

    scope: str
    file: str
    key: str
    value: str

    @property
    def name(self) -> str:
        """The key to compare. Those of our settings count in any letter case."""
        lower = self.key.lower()
        return lower if lower in settings.ALL else self.key


class Config:
    """All entries in Git's order. ``settings``: the last values of the keys that `Checkout.settings` has."""

    def __init__(self, entries: Iterable[ConfigEntry]) -> None:
        self.entries = tuple(entries)
        self.settings = {entry.name: entry.value for entry in self.entries if _OF_A_CHECKOUT.fullmatch(entry.key)}

    def last(self, key: str) -> ConfigEntry | None:
        """The entry that counts for a key with one value. ``key``: as `ConfigEntry.name`."""
        return next((entry for entry in reversed(self.entries) if entry.name == key), None)

    def all_values(self, setting: settings.Setting) -> list[str]:
        """The values of a setting that may be set several times."""
        return [entry.value for entry in self.entries if entry.name == setting.key.lower()]


def read(directory: str, env: Mapping[str, str]) -> Config:
    """The configuration that applies in ``directory``. Raises: CheckoutError."""
    return parse(start(directory, env).result())


def read_file(path: str, env: Mapping[str, str]) -> Config:
    """One file, and those that it includes. Raises: CheckoutError."""
    return parse(git.run(["-C", "/", *_LIST, "--includes", "--file", path], git.scrubbed(env)))


def of_git_dir(git_dir: str, env: Mapping[str, str], *, keeps_config: bool = False) -> Config:
    """The configuration of a git dir. ``keeps_config``: as for `git.GitProcess`. Raises: CheckoutError."""
    # Git fails in a deleted working directory, which is where `recover` may be run.
    arguments = ["--git-dir", os.path.abspath(git_dir), "-C", "/", *_LIST]
    return parse(git.GitProcess(arguments, git.scrubbed(env), keeps_config=keeps_config).result())


def of_hook(env: Mapping[str, str]) -> Config:
    """The configuration of the Git command whose hook this process is, with its ``-c``. Raises: CheckoutError."""
    return parse(git.GitProcess(_LIST, env, keeps_config=True).result())


def start(directory: str, env: Mapping[str, str]) -> git.GitProcess:
    """Begin `read`, to run it beside another Git command. `parse` takes the output."""
    return git.GitProcess(["-C", directory, *_LIST], git.scrubbed(env))


def parse(listed: bytes) -> Config:
    fields = os.fsdecode(listed).split("\0")
    entries = []
    for scope, origin, line in zip(fields[::3], fields[1::3], fields[2::3], strict=False):
        key, has_value, value = line.partition("\n")
        if (scope, key) != ("command", "core.fsmonitor"):  # we add that to every Git command
            entries.append(ConfigEntry(scope, origin.partition(":")[2], key, value if has_value else "true"))
    return Config(entries)


def file_text(values: Iterable[tuple[str, str]]) -> str:
    """Write keys and their values as the text of a configuration file."""
    lines = []
    for key, value in values:
        section, _, rest = key.partition(".")
        subsection, _, name = rest.rpartition(".")
        lines.append(f"[{section} {_quoted(subsection)}]" if subsection else f"[{section}]")
        lines.append(f"\t{name} = {_quoted(value)}")
    return "".join(f"{line}\n" for line in lines)


def _quoted(text: str) -> str:
    escaped = text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
    return f'"{escaped}"'


class _Cached(NamedTuple):
    """``stamps``: of each file that the result depends on, from before it was read. None if that was not taken."""

    config: Config
    stamps: Mapping[str, files.Stamp | None]


_cache: dict[tuple[str, str], _Cached] = {}
_cache_lock = threading.Lock()


def cached(git_dir: str, places: Places | None = None) -> Config:
    """As `of_git_dir`, but Git is asked again only after a file has changed. Thread-safe.

    ``places``: by default the user's. Raises: CheckoutError.
    """
    key = git_dir, repr(places)
    known = _cache.get(key)
    if known and all(files.stamp(path) == stamp for path, stamp in known.stamps.items()):
        return known.config
    fresh = _read_with_stamps(git_dir, places, known.stamps if known else ())
    with _cache_lock:
        _cache[key] = fresh
        trim(_cache, _MAX_CACHED)
    return fresh.config


def _read_with_stamps(git_dir: str, places: Places | None, earlier_files: Iterable[str]) -> _Cached:
    from synapse_git.repo import config_places  # commands start sooner without it

    record = config_places.record_file(os.environ)
    before = {record: files.stamp(record)}
    if places is None:
        places = git.users_places(git_dir)
    usual = _usual_files(git_dir, places)
    for path in (*usual, *earlier_files):
        before.setdefault(path, files.stamp(path))
    config = of_git_dir(git_dir, config_places.applied(os.environ, places), keeps_config=True)
    # A file that only this result names may have changed since Git read it. It gets no stamp until the next call.
    paths = {record, *usual, *_named_files(git_dir, config)}
    return _Cached(config, {path: before.get(path) for path in paths})


def _usual_files(git_dir: str, places: Places) -> list[str]:
    """The files that Git looks for, whether they exist or not."""
    paths = [f"{layout.common_dir(git_dir)}/config", f"{git_dir}/config.worktree"]
    if "GIT_CONFIG_GLOBAL" in places:
        paths.append(places["GIT_CONFIG_GLOBAL"])
    else:
        paths += [f"{hub_process.home(os.environ)}/.gitconfig", f"{user_directory(places)}/config"]
    if "GIT_CONFIG_SYSTEM" in places:
        paths.append(places["GIT_CONFIG_SYSTEM"])
    elif not settings.boolean(places.get("GIT_CONFIG_NOSYSTEM", "")):
        prefix = os.path.dirname(os.path.dirname(git.program(os.environ)))
        paths.append("/etc/gitconfig" if prefix in ("/", "/usr") else f"{prefix}/etc/gitconfig")
    return paths


def user_directory(places: Places) -> str:
    """Where Git looks for the user's ``config``, ``ignore`` and ``attributes``."""
    parent = places.get("XDG_CONFIG_HOME") or f"{hub_process.home(os.environ)}/.config"
    return f"{parent}/git"


def _named_files(git_dir: str, config: Config) -> set[str]:
    """The files that have entries, those that are included, and those that decide a condition."""
    paths = set()
    for entry in config.entries:
        paths.add(entry.file)
        if entry.key.startswith(("include.", "includeif.")):
            paths.add(os.path.join(os.path.dirname(entry.file), os.path.expanduser(entry.value)))
        if entry.key.startswith("includeif.onbranch:"):
            paths |= {f"{git_dir}/HEAD", f"{git_dir}/reftable/tables.list"}
    return paths
