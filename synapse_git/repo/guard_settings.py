"""Read and validate the policy of the guard, which checks edits, commits and pushes against other agents' claims.

The policy has two sources. One is Git's configuration. The other is the "tracked file" ``.synapse.toml``, which a
project may commit. The tracked file can only make the policy stricter.

Start reading at `read`.
"""

import os
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple
lazy import difflib
lazy import tomllib

from synapse_git.base import files, hub_process, texts
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import settings
from synapse_git.repo.checkout import Checkout, read_projects
from synapse_git.repo.settings import POLICIES, Setting, SettingType

FILE = ".synapse.toml"
MAX_FILE_BYTES = 65_536

# The settings that the tracked file may have, each with its name in that file.
_KEYS = POLICIES | {settings.SHARE: "guard.share", settings.LAND_BASES: "land.bases"}
_TABLES = ("guard", "watch", "land")
# How similar a name must be to a known name to count as its misspelling. Swapping two letters in a word of four gives
# this similarity.
_NEAR_MISS = 0.75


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


class Policy:
    """The effective policy of one checkout.

    Attributes:
        unclaimed: how to treat a change that its author has not claimed: ``allow``, ``warn`` or ``refuse``.
        hub_down: how to treat a change if no hub (our server) is there to check it: ``refuse`` or ``warn``.
        owner_down: the same if our hub answers, but the hub that grants the team's claims does not.
        own_agents: whether a user may commit files that the user's own agents work on: ``allow`` or ``refuse``.
        auto_claim: whether editing an unclaimed path claims it.
        pre_push: how to treat a push of files that others have claimed: ``off``, ``warn`` or ``refuse``.
        guards_mainlines: whether a push to a long-lived branch is refused for other machines' explicit claims. Only the
            user can turn that off, by setting ``pre_push`` to ``off`` or ``warn``.
        on_conflict: what to do if an agent's command discards another agent's changes: ``report`` or ``restore``.
        land_agents: what an agent may land (merge) without the user's approval: anything (``allow``), its own branch if
            a test command is set (``tested``), or nothing (``ask``).
        show_task: whether the start of an agent's first prompt is stored, to be shown as its task.
        share_at_most: the tracked file lets several agents edit a file together only if it matches these patterns. None
            means that it sets no limit.
        looser: the settings in the tracked file that are ignored because they would weaken the guard.
        warnings: what to print at a commit or a landing if the file has keys that this release cannot apply.
        team: the team that the tracked file names. It is '' if there is none, or if the user wants no reminder.
    """

    def __init__(self, values: Mapping[str, str], file: TrackedFile) -> None:
        """Combine the ``values`` of Git's configuration with the stricter values of the tracked ``file``."""
        tracked = file.values
        self.warnings = [f"warning: {file.unknown_keys}"] if file.unknown_keys else []
        self.team = file.team if settings.TEAM_REMIND.is_on(values) else ""
        self.share_at_most = tuple(tracked[settings.SHARE].splitlines()) if settings.SHARE in tracked else None
        self.looser: list[Setting] = []
        effective, stricter = {}, {}
        for setting in POLICIES:
            effective[setting] = setting.get(values)
            if setting not in tracked:
                continue
            if setting.is_looser(tracked[setting], than=effective[setting]):
                self.looser.append(setting)
            else:
                stricter[setting] = tracked[setting]
        self._release_on = effective[settings.RELEASE_ON]
        self._at_least = stricter.get(settings.RELEASE_ON, "commit")
        effective |= stricter
        self.unclaimed = effective[settings.UNCLAIMED]
        self.hub_down = effective[settings.HUB_DOWN]
        self.owner_down = effective[settings.OWNER_DOWN]
        self.own_agents = effective[settings.OWN_AGENTS]
        self.pre_push = effective[settings.PRE_PUSH]
        self.guards_mainlines = self.pre_push == "refuse" or settings.PRE_PUSH.key.lower() not in values
        self.auto_claim = effective[settings.AUTO_CLAIM] == "true"
        self.on_conflict = effective[settings.ON_CONFLICT]
        self.show_task = effective[settings.SHOW_TASK] == "true"
        self.land_agents = effective[settings.LAND_AGENTS]

    def release_on(self, task_id: str) -> str:
        """Return when a task's claim is released automatically: ``manual`` (never), at ``commit`` or at ``merge``."""
        # An automatic claim is one that was taken when an agent edited a file, without anybody asking for it.
        usual = self._release_on or ("commit" if ClaimKind.of(task_id) is ClaimKind.AUTOMATIC else "manual")
        # Take the later of the two. `words` has the order commit, merge, manual.
        return max(usual, self._at_least, key=settings.RELEASE_ON.words.index)


class Settings(NamedTuple):
    """A policy, with messages about the mistakes in its sources. Each message says how to fix the mistake.

    Attributes:
        policy: uses the default in place of each wrong setting.
        errors: mistakes that make the guard refuse commits.
        invalid: invalid values of settings that are not part of the policy.
        unknown: unknown keys outside ``synapse.guard``, which a newer release may know.
    """

    policy: Policy
    errors: list[str]
    invalid: list[str]
    unknown: list[str]

    @property
    def problems(self) -> list[str]:
        return [*self.errors, *self.invalid, *self.unknown]


def of(here: Checkout) -> Policy:
    """Return the policy of a checkout whose Git settings have been read. A submodule has its superproject's policy.

    Raises:
        CheckoutError: for an invalid key or value. The message says where it is set, and how to fix it.
    """
    found = read(here)
    if found.errors:
        raise CheckoutError(found.errors[0])
    return found.policy


def read(here: Checkout) -> Settings:
    """Return a checkout's policy together with its mistakes. Unlike `of`, this does not raise for a wrong setting."""
    errors, invalid, unknown = [], [], []
    for key, value in here.settings.items():
        if not settings.is_wrong(key, value):
            continue
        text = f"{describe_mistake(key, value)} "
        text += f"See where it is set: synapse-git doctor    If that is this repository: {correction(key, value)}"
        if settings.refuses_commits(key, value):
            errors.append(text)
        elif key in settings.ALL:
            invalid.append(text)
        else:
            unknown.append(text)
    tracked = read_file(here.outer.root)
    errors += tracked.errors
    unknown += tracked.remarks
    if tracked.unknown_keys:
        unknown.append(tracked.unknown_keys)
    # A submodule uses its superproject's tracked file, except that its own file decides what agents may land.
    if here.outer is not here:
        tracked.values.pop(settings.LAND_AGENTS, None)
        if land_agents := read_file(here.root).values.get(settings.LAND_AGENTS):
            tracked.values[settings.LAND_AGENTS] = land_agents
    return Settings(Policy(here.settings, tracked), errors, invalid, unknown)


def unjoined_team(here: Checkout, policy: Policy) -> str:
    """Return a warning if the tracked file names a team that this clone is not in, else ''.

    The name is only ever shown. A file from a stranger's repository must not choose where claims go.
    """
    if not policy.team:
        return ""
    with suppress(CheckoutError):  # its remotes belong to several teams
        project = here.project()
        if project and project.namespace == policy.team:
            return ""
    joined = [project.namespace for project in read_projects(hub_process.state_dir(os.environ))]
    if policy.team in joined:  # a fork, whose remote the team does not know
        fix = f"To join it: git config {settings.NAMESPACE.key} {texts.shell(policy.team)}"
    else:
        fix = "Ask its owner for an invitation, then: synapse-git team join URL"
    return (
        f"colleagues' claims are not checked, since this clone is not in the team {texts.safe(policy.team, most=80)}. "
        f"{fix}    To hide this: git config {settings.TEAM_REMIND.key} false"
    )


def describe_mistake(key: str, value: str) -> str:
    """Say what is wrong with an entry of Git's configuration, in whole sentences."""
    setting = settings.ALL.get(key.lower())
    if setting is None:
        text = f"{texts.safe(key)} in Git's configuration is not a known setting."
        if near := settings.nearest(key):
            text += f" Did you mean {' or '.join(one.key for one in near)}?"
        return text
    if setting.words:
        return f"{setting.key} = {texts.safe(value)} in Git's configuration is not one of {', '.join(setting.words)}."
    return f"{setting.key} = {texts.safe(value)} in Git's configuration is not {setting.kind.value}."


def correction(key: str, value: str, file: str = "") -> str:
    """Return the command that corrects a wrong entry in ``file``, by default in the repository's configuration."""
    config = f"git config --file {texts.shell(file)}" if file else "git config"
    setting = settings.ALL.get(key.lower())
    if setting is None:
        return f"{config} --unset-all {texts.shell(key)}"
    # The middle part of a key is case-sensitive in Git. So keep the user's spelling if it has capitals.
    return f"{config} --replace-all {setting.key if key.islower() else key} {_likely_value(setting, value)}"


def _likely_value(setting: Setting, invalid: str) -> str:
    """Return a valid value to suggest in place of ``invalid``."""
    if setting.kind is SettingType.DURATION:
        return "20m"
    if close := difflib.get_close_matches(invalid.lower(), setting.words, n=1):
        return close[0]
    # Suggest pull requests, because a wrong guess of "local" would make `land` move the main branch.
    if setting is settings.LAND_BY:
        return "pr"
    return setting.default or setting.words[-1]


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
    known = {_normalized(key): setting for setting, key in _KEYS.items()}
    values, mistakes, remarks, unknown = {}, [], [], []
    team = ""
    for table, entries in document.items():
        if table.lower() == "team" and isinstance(entries, dict) and not _is_wrong_table(table, entries):
            team = _team_name(entries)
            unknown += [f"{table}.{name}" for name in entries if _normalized(name) != "namespace"]
            if not team:
                remarks.append(f'{path}: [team] names no team. It needs a line such as: namespace = "acme/api"')
        elif table.lower() == "prepare":
            remarks.append(
                f"{path}: [prepare] is ignored, since no command is taken from a tracked file. "
                "Remove it, and set: git config synapse.prepare.run COMMAND"
            )
        elif table.lower() in _TABLES and isinstance(entries, dict):
            for name, given in entries.items():
                key = f"{table}.{name}"
                setting = known.get(_normalized(key))
                if setting and (value := _value(setting, given)) is not None:
                    values[setting] = value
                elif setting:
                    mistakes.append(_invalid_value(setting, key, given))
                elif intended_key := _meant_key(table, name, given):
                    mistakes.append(f"{texts.safe(key)} is not a known policy. Use {intended_key}")
                else:
                    unknown.append(key)
        elif _is_wrong_table(table, entries):
            mistakes.append(f"{texts.safe(table)} is not a known table. Use [guard], [watch], [land]")
        else:
            unknown.append(table)
    errors = [f"{path}: {mistake}. Fix the file" for mistake in mistakes]
    return TrackedFile(values, errors, remarks, _unknown_keys_warning(path, unknown), team)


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
    candidates = {}
    for setting, key in _KEYS.items():
        known_table, _, known_name = key.partition(".")
        if known_table == table.lower():
            candidates[_normalized(known_name)] = key
        elif _normalized(name) in (_normalized(known_name), _normalized(key)) and _value(setting, given) is not None:
            return key
    return candidates.get(_closest(name, candidates), "")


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
    return "".join(difflib.get_close_matches(_normalized(name), known, n=1, cutoff=_NEAR_MISS))


def _normalized(key: str) -> str:
    return key.lower().replace("_", "").replace("-", "")


def _unknown_keys_warning(path: str, unknown: Sequence[str]) -> str:
    if not unknown:
        return ""
    if any(_normalized(key.rpartition(".")[2]) in ("namespace", "namespaces") for key in unknown):
        names = texts.few([texts.safe(key) for key in unknown])
        return (
            f"{path}: the guard ignores {names}. This file cannot set up a team. "
            "To start one: synapse-git team init NAMESPACE    To join one: synapse-git team join URL"
        )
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
