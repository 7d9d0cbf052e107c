"""Read and cache Git's configuration.

We let ``git config --list`` do the parsing, so includes and their conditions apply exactly as they do for Git.
"""

import os
import re
import threading
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from synapse_git.base import files, hub_process, layout
from synapse_git.base.bounded import trim
from synapse_git.repo import git, settings
lazy from synapse_git.repo import config_places
lazy from synapse_git.repo.config_places import Places

# The keys that `Config.settings` keeps.
_CHECKOUT_SETTING_KEYS = re.compile(
    r"core\.(ignorecase|precomposeunicode|hookspath)|synapse\..*|remote\..*\.(push)?url|merge\..*\.driver"
)
_LIST = ("config", "-z", "--list", "--show-scope", "--show-origin")
_MAX_CACHED = 1000


class ConfigEntry(NamedTuple):
    """One line of the configuration. A key without ``=`` has the value ``true``.

    Attributes:
        scope: such as ``global`` or ``local``.
        file: the file that has the line. The path is absolute, or relative to the checkout's root.
        key: as Git prints it, which is in lower case except for the subsection (the middle part).
    """

    scope: str
    file: str
    key: str
    value: str

    @property
    def name(self) -> str:
        """Return the key in the form used for comparisons. The keys of our own settings match in any letter case."""
        lower = self.key.lower()
        return lower if lower in settings.ALL else self.key


class Config:
    """All entries of a configuration, in the order in which Git reads them.

    ``settings`` has the last value of each key that belongs in `Checkout.settings`. A remote may have several URLs,
    so its key has all of them, one on each line.
    """

    def __init__(self, entries: Iterable[ConfigEntry]) -> None:
        self.entries = tuple(entries)
        self.settings: dict[str, str] = {}
        for entry in self.entries:
            if _CHECKOUT_SETTING_KEYS.fullmatch(entry.key):
                is_further_url = entry.key.startswith("remote.") and entry.name in self.settings
                earlier = self.settings[entry.name] + "\n" if is_further_url else ""
                self.settings[entry.name] = earlier + entry.value

    def last(self, key: str) -> ConfigEntry | None:
        """Return the last entry for ``key``, which is the effective one if the key takes a single value.

        Spell ``key`` as `ConfigEntry.name` does.
        """
        return next((entry for entry in reversed(self.entries) if entry.name == key), None)

    def all_values(self, setting: settings.Setting) -> list[str]:
        """Return all values of a setting that may be set several times."""
        return [entry.value for entry in self.entries if entry.name == setting.key.lower()]


def read(directory: str, env: Mapping[str, str]) -> Config:
    """Read the configuration that applies in ``directory``. Raises: CheckoutError."""
    return parse(start(directory, env).result())


def read_file(path: str, env: Mapping[str, str]) -> Config:
    """Read one configuration file, and the files that it includes. Raises: CheckoutError."""
    return parse(git.run(["-C", "/", *_LIST, "--includes", "--file", path], git.scrubbed(env)))


def of_git_dir(git_dir: str, env: Mapping[str, str], *, keeps_config: bool = False) -> Config:
    """Read the configuration of a git dir. `git.GitProcess` explains ``keeps_config``. Raises: CheckoutError."""
    # `-C /` is needed because Git fails in a deleted working directory, and the user may run `recover` in one.
    arguments = ["--git-dir", os.path.abspath(git_dir), "-C", "/", *_LIST]
    return parse(git.GitProcess(arguments, git.scrubbed(env), keeps_config=keeps_config).result())


def of_hook(env: Mapping[str, str]) -> Config:
    """Read the configuration from within a Git hook. Raises: CheckoutError.

    The result includes the ``-c`` options of the Git command that has started the hook.
    """
    return parse(git.GitProcess(_LIST, env, keeps_config=True).result())


def start(directory: str, env: Mapping[str, str]) -> git.GitProcess:
    """Start listing the configuration, so that another Git command can run in parallel. Pass the output to `parse`."""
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
    """Format keys and their values as the text of a configuration file."""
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
    """A cached configuration, with the means to tell whether it is still valid.

    ``stamps`` has the `files.stamp` of each file that the configuration depends on, taken before Git read the file. A
    stamp is None if it was not taken in time.
    """

    config: Config
    stamps: Mapping[str, files.Stamp | None]


_cache: dict[tuple[str, str], _Cached] = {}
_cache_lock = threading.Lock()


def cached(git_dir: str, places: Places | None = None) -> Config:
    """Return the configuration of a git dir. Git is asked again only after one of its files has changed. Thread-safe.

    ``places`` has the variables, such as GIT_CONFIG_GLOBAL, that locate the global and system files. By default the
    user's values are used. Raises: CheckoutError.
    """
    key = git_dir, repr(places)
    previous = _cache.get(key)
    if previous and all(files.stamp(path) == stamp for path, stamp in previous.stamps.items()):
        return previous.config
    reloaded = _read_with_stamps(git_dir, places, previous.stamps if previous else ())
    with _cache_lock:
        _cache[key] = reloaded
        trim(_cache, _MAX_CACHED)
    return reloaded.config


def _read_with_stamps(git_dir: str, places: Places | None, earlier_files: Iterable[str]) -> _Cached:
    """Read the configuration for the cache. ``earlier_files`` are the files that the previous result depended on."""
    places_file = config_places.record_file(os.environ)
    stamps_before = {places_file: files.stamp(places_file)}
    if places is None:
        places = git.users_places(git_dir)
    usual = _usual_files(git_dir, places)
    for path in (*usual, *earlier_files):
        stamps_before.setdefault(path, files.stamp(path))
    config = of_git_dir(git_dir, config_places.applied(os.environ, places), keeps_config=True)
    # We may learn of a file, such as a new include, only from this result. That file may have changed since Git read
    # it, so a stamp taken now could hide the change. The file gets None, which makes the next call read it again.
    paths = {places_file, *usual, *_named_files(git_dir, config)}
    return _Cached(config, {path: stamps_before.get(path) for path in paths})


def _usual_files(git_dir: str, places: Places) -> list[str]:
    """List the files in which Git looks for configuration, whether they exist or not."""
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
    """Return the directory in which Git looks for the user's ``config``, ``ignore`` and ``attributes``."""
    parent = places.get("XDG_CONFIG_HOME") or f"{hub_process.home(os.environ)}/.config"
    return f"{parent}/git"


def _named_files(git_dir: str, config: Config) -> set[str]:
    """Return the files that have entries, that are included, or that decide the condition of an include."""
    paths = set()
    for entry in config.entries:
        paths.add(entry.file)
        if entry.key.startswith(("include.", "includeif.")):
            paths.add(os.path.join(os.path.dirname(entry.file), os.path.expanduser(entry.value)))
        if entry.key.startswith("includeif.onbranch:"):
            paths |= {f"{git_dir}/HEAD", f"{git_dir}/reftable/tables.list"}
    return paths
