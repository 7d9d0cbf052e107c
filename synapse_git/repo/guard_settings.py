"""What a repository wants of its guard: Git's configuration, and a file it may track that can only be stricter."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import NamedTuple

from synapse_git.base import files, texts
from synapse_git.base.constants import AUTOMATIC
from synapse_git.base.errors import CheckoutError
from synapse_git.repo.checkout import Checkout

FILE = ".synapse.toml"
MAX_FILE_BYTES = 65_536
_KEPT = ("commit", "merge", "manual")
_BOOLEAN = ("false", "true")
_SPELLINGS = {"yes": "true", "on": "true", "1": "true", "no": "false", "off": "false", "0": "false"}


class Key(NamedTuple):
    """``name``: in the file; ``typed``: in Git's configuration; ``words``: its values, the strictest last."""

    name: str
    typed: str
    words: tuple[str, ...]
    default: str

    @property
    def git(self) -> str:
        """As Git tells its name."""
        return self.typed.lower()

    @property
    def in_file(self) -> str:
        """With its table, such as ``guard.hub_down``."""
        return f"{self.typed.split('.')[1]}.{self.name}"


KEYS = (
    Key("unclaimed", "synapse.guard.unclaimed", ("allow", "warn", "refuse"), "allow"),
    Key("hub_down", "synapse.guard.hubDown", ("warn", "refuse"), "refuse"),
    Key("owner_down", "synapse.guard.ownerDown", ("warn", "refuse"), "warn"),
    Key("own_agents", "synapse.guard.ownAgents", ("allow", "refuse"), "allow"),
    Key("auto_claim", "synapse.guard.autoClaim", _BOOLEAN, "true"),
    # Who keeps a claim longer is the stricter one. '': it depends on who took it, see `Policy.release_on`.
    Key("release_on", "synapse.guard.releaseOn", _KEPT, ""),
    Key("pre_push", "synapse.guard.prePush", ("off", "warn", "refuse"), "warn"),
    Key("on_conflict", "synapse.watch.onConflict", ("report", "restore"), "report"),
    Key("show_task", "synapse.guard.showTask", ("true", "false"), "true"),
    Key("agents", "synapse.land.agents", ("allow", "tested", "ask"), "tested"),
)
# Our settings in Git's configuration that are no policy.
SHARE = "synapse.guard.share"
HISTORY_EXCLUDE = "synapse.history.exclude"
HISTORY_REBUILDABLE = "synapse.history.rebuildable"
LAND_BY = "synapse.land.by"
LAND_TEST = "synapse.land.test"
LAND_TIMEOUT = "synapse.land.timeout"
PREPARE_RUN = "synapse.prepare.run"
SETUP_EXCLUDE = "synapse.setup.exclude"
_OTHER_KEYS = (
    "synapse.namespace",
    "synapse.notify",
    "synapse.team.showTask",
    SETUP_EXCLUDE,
    SHARE,
    PREPARE_RUN,
    HISTORY_EXCLUDE,
    HISTORY_REBUILDABLE,
    LAND_BY,
    LAND_TEST,
    LAND_TIMEOUT,
)


class Policy:
    """What holds in one checkout.

    ``unclaimed``: what is said of a change that no claim of its author covers, ``allow``, ``warn`` or ``refuse``;
    ``hub_down``: whether a change goes in that no hub can judge, ``refuse`` or ``warn``; ``owner_down``: the same where
    this hub answers, but the owner of the namespace does not; ``own_agents``: whether a person may commit what the
    person's own agents work on, ``allow`` or ``refuse``; ``auto_claim``: does an edit of a free path claim it?;
    ``pre_push``: what happens to a push of what others hold, ``off``, ``warn`` or ``refuse``; ``on_conflict``: is
    work that an agent's command took from another agent put back, ``report`` or ``restore``; ``land_agents``: what
    an agent may land without the person's yes: anything (``allow``), its own branch if a test command is set
    (``tested``), or nothing (``ask``).

    ``show_task``: is the start of an agent's first prompt kept, to be shown as its task?
    ``share_at_most``: the patterns to which the tracked file limits sharing, None if it does not; see `sharing`.
    ``looser``: names in the tracked file that would have weakened the guard, and therefore do not count.
    """

    def __init__(self, values: Mapping[str, str], given: Mapping[str, str]) -> None:
        """``values``: of Git's configuration; ``given``: of the file."""
        self.share_at_most = tuple(given["share"].splitlines()) if "share" in given else None
        order = {key.name: key.words.index for key in KEYS}
        # What is not set at all says less than any word.
        self.looser = [
            name for name in order if name in given and order[name](given[name]) < order[name](values[name] or "merge")
        ]
        stricter = {name: word for name, word in given.items() if name not in self.looser}
        words = {**values, **stricter}
        self.unclaimed, self.hub_down, self.owner_down = words["unclaimed"], words["hub_down"], words["owner_down"]
        self.own_agents, self.pre_push = words["own_agents"], words["pre_push"]
        self.auto_claim = words["auto_claim"] == "true"
        self.on_conflict = words["on_conflict"]
        self.show_task = words["show_task"] == "true"
        self.land_agents = words["agents"]
        self._release_on, self._at_least = values["release_on"], stricter.get("release_on", "commit")

    def release_on(self, task_id: str) -> str:
        """When the claim of a task goes back by itself: ``manual`` (never), ``commit`` or ``merge``."""
        usual = self._release_on or ("commit" if task_id.startswith(AUTOMATIC) else "manual")
        return max(usual, self._at_least, key=_KEPT.index)


class Settings(NamedTuple):
    """``policy``: has the default for whatever is wrong; ``errors``: what is wrong, each with its fix.

    ``unknown``: the same for names outside ``synapse.guard``, which a newer release may know.
    """

    policy: Policy
    errors: list[str]
    unknown: list[str]

    @property
    def problems(self) -> list[str]:
        return [*self.errors, *self.unknown]


def of(here: Checkout) -> Policy:
    """The policy of a checkout whose settings were read. A submodule has its superproject's.

    Raises: CheckoutError, for an invalid name or value, saying where it stands and what to type.
    """
    found = read(here)
    if found.errors:
        raise CheckoutError(found.errors[0])
    return found.policy


def read(here: Checkout) -> Settings:
    """The same for callers that must go on whatever is wrong."""
    known = {key.git: key for key in KEYS}
    values = {key.name: key.default for key in KEYS}
    errors: list[str] = []
    unknown: list[str] = []
    for typed, given in here.settings.items():
        name = typed.lower()  # Git keeps the case of the middle part
        if (key := known.get(name)) and (word := _word(key, given)):
            values[key.name] = word
        elif key:
            errors.append(
                f"{key.typed} = {texts.said(given)} in Git's configuration is none of {', '.join(key.words)}. "
                f"See where it is set: git config --show-origin {key.typed}    "
                f"Then set it: git config {key.typed} {key.default or 'manual'}"
            )
        elif name.startswith("synapse.") and name not in map(str.lower, _OTHER_KEYS):
            (errors if name.startswith("synapse.guard.") else unknown).append(_unknown(typed))
    return Settings(Policy(values, _from_file(f"{here.outer.root}/{FILE}", errors, unknown)), errors, unknown)


def _word(key: Key, given: str) -> str:
    """The value of ``key`` that ``given`` spells, '' if there is none."""
    word = given.strip().lower()
    word = _SPELLINGS.get(word, word) if set(key.words) == set(_BOOLEAN) else word
    return word if word in key.words else ""


def _unknown(typed: str) -> str:
    import difflib

    names = {name.lower(): name for name in (*_OTHER_KEYS, *(key.typed for key in KEYS))}
    close = difflib.get_close_matches(typed.lower(), names, n=1, cutoff=0.85)
    guess = f"Did you mean {names[close[0]]}? " if close else ""
    return (
        f"{texts.said(typed)} in Git's configuration is no setting that this version knows. {guess}"
        f"Take it out: git config --unset {texts.shell(typed)}"
    )


def _from_file(path: str, errors: list[str], unknown: list[str]) -> dict[str, str]:
    """The valid policies in the tracked file, by name. What is wrong with it is added to ``errors`` or ``unknown``."""
    try:
        document = _load(path)
    except (OSError, ValueError, RecursionError) as error:
        errors.append(f"{path} cannot be read: {error}. Mend it")
        return {}
    known = {key.git.removeprefix("synapse."): key for key in KEYS}
    found = {}
    for table, entries in document.items():
        if table.lower() == "prepare":
            unknown.append(
                f"{path}: [prepare] is ignored, since no command is taken from a tracked file. "
                "Take it out, and set: git config synapse.prepare.run COMMAND"
            )
            continue
        if table.lower() not in ("guard", "watch", "land") or not isinstance(entries, dict):
            errors.append(f"{path}: {texts.said(table)} is no table of it. There are [guard], [watch], [land]. Mend it")
            continue
        for name, value in entries.items():
            where = f"{path}: {table}.{texts.said(name)}"
            key = known.get(f"{table}.{name}".lower().replace("_", "").replace("-", ""))
            if f"{table}.{name}".lower() == "guard.share":
                patterns = value if isinstance(value, list) else [str(value) if isinstance(value, bool) else value]
                if all(isinstance(pattern, str) for pattern in patterns):
                    found["share"] = "\n".join(patterns)
                else:
                    errors.append(f"{where} is neither false nor a list of patterns. Mend it")
            elif key is None:
                errors.append(f"{where} is no policy. There are {', '.join(one.in_file for one in KEYS)}. Mend it")
            elif word := _word(key, str(value)):
                found[key.name] = word
            else:
                errors.append(f"{where} = {texts.said(value)} is none of {', '.join(key.words)}. Mend it")
    return found


def _load(path: str) -> dict[str, object]:
    if not os.path.lexists(path):
        return {}
    import tomllib

    raw = files.read(path, MAX_FILE_BYTES + 1)
    if len(raw) > MAX_FILE_BYTES:
        raise ValueError(f"it is over {MAX_FILE_BYTES} bytes")
    # Editors and shells on Windows write a byte order mark, some of them with UTF-16.
    return tomllib.loads(raw.decode("utf-16" if raw[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig"))
