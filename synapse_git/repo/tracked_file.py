"""Parse ``.synapse.toml``, the "tracked file" in which a project requires settings of everybody.

The file can be read from a checkout (`read_file`) or from a commit (`committed`). `guard_settings` applies its values.
"""

import os
import stat
from collections.abc import Iterable, Mapping, Sequence
from contextlib import closing
from functools import lru_cache
from typing import NamedTuple
lazy import difflib
lazy import tomllib

from synapse_git.base import files, repo_paths, texts
from synapse_git.repo import git, settings
from synapse_git.repo.settings import POLICIES, Setting, SettingType
lazy from synapse_git.repo.git_objects import GitObjects

FILE = ".synapse.toml"
MAX_FILE_BYTES = 65_536

# The settings that the tracked file may have, each with its name in that file.
_KEYS = POLICIES | {settings.SHARE: "guard.share", settings.LAND_BASES: "land.bases"}
_TABLES = ("guard", "watch", "land")
# How similar a name must be to a known name to count as its misspelling. Swapping two letters in a word of four gives
# this similarity.
_NEAR_MISS = 0.75
_CACHED_COMMITS = 32


class TrackedFile(NamedTuple):
    """The parsed content of ``.synapse.toml``.

    Attributes:
        values: the settings that have a valid value.
        errors: messages about mistakes that make the guard refuse commits. Each says how to fix the mistake.
        remarks: like ``errors``, for mistakes that do not block commits.
        unknown_keys: a warning about keys that a newer release may know, or '' if there are none.
        team: the namespace of the team that the file names, or ''.
    """

    values: dict[Setting, str]
    errors: list[str]
    remarks: list[str]
    unknown_keys: str = ""
    team: str = ""


EMPTY = TrackedFile({}, [], [])


def read_file(root: str) -> TrackedFile:
    """Parse the tracked file of the checkout at ``root``. A missing file counts as empty."""
    path = f"{root}/{FILE}"
    try:
        return _interpret(_load(path), path)
    except (OSError, ValueError, RecursionError) as error:
        return _unreadable(path, error)


def read_content(raw: bytes, path: str) -> TrackedFile:
    """Parse a committed version of the tracked file. ``path`` is the name that error messages use for it."""
    try:
        return _interpret(_parse(raw), path)
    except (ValueError, RecursionError) as error:
        return _unreadable(path, error)


def _unreadable(path: str, error: Exception) -> TrackedFile:
    fix = "Save it as UTF-8" if isinstance(error, UnicodeError) else "Fix the file"
    return TrackedFile({}, [f"{path} cannot be read: {error}. {fix}"], [])


def _interpret(document: Mapping[str, object], path: str) -> TrackedFile:
    """Sort the entries of the parsed TOML into valid values, mistakes, remarks and unknown keys."""
    reader = _Reader(path)
    for name, content in document.items():
        reader.read_top_level(name, content)
    errors = [f"{path}: {mistake}. Fix the file" for mistake in reader.mistakes]
    unknown_keys = _unknown_keys_warning(path, reader.unknown_keys)
    return TrackedFile(reader.values, errors, reader.remarks, unknown_keys, reader.team)


class _Reader:
    """Collects the parts of a `TrackedFile`. ``path`` is the file's name in messages."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._settings_by_key = {_normalized(key): setting for setting, key in _KEYS.items()}
        self.values: dict[Setting, str] = {}
        self.mistakes: list[str] = []
        self.remarks: list[str] = []
        self.unknown_keys: list[str] = []
        self.team = ""

    def read_top_level(self, table: str, entries: object) -> None:
        """Read one top-level entry of the file. Usually that is a table, and ``entries`` is a dict."""
        if table.lower() == "team" and isinstance(entries, dict) and not _is_wrong_table(table, entries):
            self._read_team(table, entries)
        elif table.lower() == "prepare":
            self.remarks.append(
                f"{self._path}: [prepare] is ignored, since no command is taken from a tracked file. "
                "Remove it, and set: git config synapse.prepare.run COMMAND"
            )
        elif table.lower() in _TABLES and isinstance(entries, dict):
            for name, given in entries.items():
                self._read_setting(table, name, given)
        elif _is_wrong_table(table, entries):
            self.mistakes.append(f"{texts.safe(table)} is not a known table. Use [guard], [watch], [land]")
        else:
            self.unknown_keys.append(table)

    def _read_team(self, table: str, entries: Mapping[str, object]) -> None:
        self.team = _team_name(entries)
        self.unknown_keys += [f"{table}.{name}" for name in entries if _normalized(name) != "namespace"]
        if not self.team:
            self.remarks.append(f'{self._path}: [team] names no team. It needs a line such as: namespace = "acme/api"')

    def _read_setting(self, table: str, name: str, given: object) -> None:
        key = f"{table}.{name}"
        if setting := self._settings_by_key.get(_normalized(key)):
            value = _value(setting, given)
            if value is None:
                self.mistakes.append(_invalid_value(setting, key, given))
            else:
                self.values[setting] = value
        elif intended_key := _meant_key(table, name, given):
            self.mistakes.append(f"{texts.safe(key)} is not a known policy. Use {intended_key}")
        else:
            self.unknown_keys.append(key)


def _team_name(entries: Mapping[str, object]) -> str:
    for name, given in entries.items():
        if _normalized(name) == "namespace" and isinstance(given, str):
            return given.strip()
    return ""


def _value(setting: Setting, given: object) -> str | None:
    """Return the standard spelling of a value in the tracked file, or None if the value is invalid."""
    if setting is settings.SHARE and isinstance(given, bool):
        return str(given)
    if setting.kind is SettingType.PATTERNS:
        patterns = given if isinstance(given, list) else [given]
        if all(isinstance(pattern, str) for pattern in patterns):
            return "\n".join(map(str, patterns))
        return None
    text = str(given).strip().lower()
    if setting.kind is SettingType.BOOLEAN and text not in settings.BOOLEAN_WORDS:
        # `setting.parse` follows Git, which would also accept an empty text or any number.
        return None
    return setting.parse(text)


def _invalid_value(setting: Setting, key: str, given: object) -> str:
    if setting is settings.SHARE:
        return f"{key} is neither false nor a list of patterns"
    if setting.kind is SettingType.PATTERNS:
        return f"{key} is not a list of patterns"
    return f"{key} = {texts.safe(given)} is not one of {', '.join(setting.words)}"


def _meant_key(table: str, name: str, given: object) -> str:
    """Return the known key that an entry misspells or puts in the wrong table, or '' if there is none."""
    keys_of_this_table = {}
    for setting, key in _KEYS.items():
        known_table, _, known_name = key.partition(".")
        if known_table == table.lower():
            keys_of_this_table[_normalized(known_name)] = key
            continue
        # The setting belongs in another table. The entry may have its name, with or without that table's name.
        has_its_name = _normalized(name) in (_normalized(known_name), _normalized(key))
        if has_its_name and _value(setting, given) is not None:
            return key
    similar_name = _closest(name, keys_of_this_table)
    return keys_of_this_table.get(similar_name, "")


def _is_wrong_table(name: str, entries: object) -> bool:
    """Return true if a top-level entry of the file is a misspelled table, or the wrong place for known keys."""
    if _closest(name, _TABLES):
        return True
    if not isinstance(entries, dict):
        return bool(_meant_key("", name, entries))
    # The user has copied the layout of Git's configuration, as in [synapse.guard].
    if name.lower() == "synapse":
        return any(key.lower() in _TABLES for key in entries)
    return any(_meant_key(name, key, given) for key, given in entries.items())


def _closest(name: str, known: Iterable[str]) -> str:
    """Return the entry of ``known`` that ``name`` probably misspells, or '' if none is similar enough."""
    matches = difflib.get_close_matches(_normalized(name), known, n=1, cutoff=_NEAR_MISS)
    return matches[0] if matches else ""


def _normalized(key: str) -> str:
    return key.lower().replace("_", "").replace("-", "")


def _unknown_keys_warning(path: str, unknown: Sequence[str]) -> str:
    if not unknown:
        return ""
    last_parts = {_normalized(key.rpartition(".")[2]) for key in unknown}
    if "namespace" in last_parts or "namespaces" in last_parts:
        names = texts.few([texts.safe(key) for key in unknown])
        return (
            f"{path}: the guard ignores {names}. This file cannot set up a team. "
            "To start one: synapse-git team init NAMESPACE    To join one: synapse-git team join URL"
        )
    # A key is misplaced if it names a setting that only Git's configuration can have.
    misplaced, git_keys, unrecognised = [], [], []
    for key in unknown:
        if setting := settings.ALL.get(f"synapse.{_normalized(key)}"):
            misplaced.append(texts.safe(key))
            git_keys.append(setting.key)
        else:
            unrecognised.append(texts.safe(key))
    sentences = []
    if misplaced:
        sentences.append(
            f"the guard ignores {texts.few(misplaced)} in this file. "
            f"Use `git config` to set {texts.few(git_keys)} instead"
        )
    if unrecognised:
        sentences.append(
            f"this release ignores {texts.few(unrecognised)}, which it does not know. "
            "Upgrade synapse-git if the file was written for a newer release, or else check the spelling"
        )
    return f"{path}: {'; '.join(sentences)}"


def _load(path: str) -> dict[str, object]:
    if not os.path.lexists(path):
        return {}
    return _parse(files.read(path, MAX_FILE_BYTES + 1))


def _parse(raw: bytes) -> dict[str, object]:
    if len(raw) > MAX_FILE_BYTES:
        raise ValueError(f"it is over {MAX_FILE_BYTES} bytes")
    return tomllib.loads(texts.decode_file(raw))


@lru_cache(_CACHED_COMMITS)
def committed(common_dir: str, commit: str) -> bytes:
    """Return the content of the settings file in ``commit``, or b'' if there is no such file.

    Raises: GitFailed, if the file is too large or has not been fetched.
    """
    with closing(GitObjects(common_dir)) as objects:
        entry = objects.entry(commit, FILE)
        if entry and stat.S_ISLNK(entry.mode):
            target = repo_paths.from_bytes(_read_blob(objects, entry.id))
            entry = objects.entry(commit, os.path.normpath(target))
        return _read_blob(objects, entry.id) if entry else b""


def _read_blob(objects: GitObjects, blob: str) -> bytes:
    content = objects.read(blob, MAX_FILE_BYTES)
    if content is None:
        raise git.GitFailed(f"the object {blob} is missing or too large")
    return content
