"""Our entries among the hooks that a JSON configuration lists by event. Comments and trailing commas may be in it.

Nothing is ever written back from what is read here: text is inserted into text, and cut out of it.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Sequence
from functools import lru_cache
from typing import Any, NamedTuple

from synapse_git.agents import own_hooks
from synapse_git.agents.agent_program import BYTE_ORDER_MARK, COMMENTS, TRAILING_COMMAS
from synapse_git.agents.programs import PROGRAMS
from synapse_git.base.errors import CheckoutError
from synapse_hooks.agents import hook_commands

HOOKS = "hooks"
_STRING = r'"(?:\\.|[^"\\])*"'
_COMMENT = re.compile(rf"{_STRING}|//[^\r\n]*|/\*.*?\*/|\ufeff", re.DOTALL)
_LAST_COMMA = re.compile(rf"{_STRING}|,(?=\s*[}}\]])", re.DOTALL)
_BLANK = re.compile(r"\s*")


class JsonHooks:
    """What ``harness`` wants in its configuration. Every method takes the text of one and raises CheckoutError for
    one that cannot be understood. ``left_out``: events that get no entry.
    """

    def __init__(self, harness: str, left_out: Collection[str] = ()) -> None:
        self._harness = harness
        self._root_members = PROGRAMS[harness].root
        self._stamps = PROGRAMS[harness].stamps
        self._wanted = hook_commands.entries(PROGRAMS[harness])
        for event in left_out:
            del self._wanted[event]

    def text(self) -> str:
        """A configuration that says nothing else."""
        return json.dumps({**self._root_members, HOOKS: self._wanted}, ensure_ascii=False, indent=2) + "\n"

    def state(self, text: str) -> str:
        """``installed``, ``outdated`` or ``missing``."""
        listed = self._listed(text)
        found = {event: mine for event, entries in listed.items() if (mine := [*filter(self.owns, entries)])}
        return "missing" if not found else "installed" if found == self._wanted else "outdated"

    def only_lacks(self, text: str) -> bool:
        """Can it be brought up to date by adding entries, so that each one keeps its text and its position?"""
        for event, entries in self._listed(text).items():
            mine = [*filter(self.owns, entries)]
            if mine != self._wanted.get(event, [])[: len(mine)]:
                return False
        return True

    def put(self, text: str) -> str:
        """``text`` with all that is wanted behind what is there. Any entries of ours must be such that `only_lacks`."""
        listed = self._listed(text)
        if _is_empty(text):
            # A lone byte order mark is dropped: most agents would ignore the file for it.
            kept = text.removeprefix("\ufeff").rstrip()
            newline = _newline(text)
            return (kept + newline if kept else "") + self.text().replace("\n", newline)
        found = read(text)
        for key, value in self._root_members.items():
            if key not in found:
                text = _append(text, [], key, value)
        if HOOKS not in found:
            return _append(text, [], HOOKS, self._wanted)
        for event, entries in self._wanted.items():
            if event in listed:
                present = sum(map(self.owns, listed[event]))
                for entry in entries[present:]:
                    text = _append(text, [HOOKS, event], "", entry)
            else:
                text = _append(text, [HOOKS], event, entries)
        return text

    def cut(self, text: str) -> str:
        """``text`` without our entries."""
        while mine := self._first(self._listed(text)):
            text = _cut(text, mine)
        return text

    def take(self, text: str) -> str:
        """As `cut`, but '' if no setting or comment is left."""
        text = self.cut(text)
        has_settings = not _is_empty(text) and read(text).keys() - {*self._root_members, *self._stamps}
        return text if has_settings or _comments(text) else ""

    def _first(self, listed: dict[str, list[Any]]) -> list[str | int]:
        """Where to find what is to be taken out next: an entry of ours, or what holds nothing else."""
        for event, entries in listed.items():
            mine = [number for number, entry in enumerate(entries) if self.owns(entry)]
            if mine and len(mine) < len(entries):
                return [HOOKS, event, mine[0]]
            if mine:
                return [HOOKS, event] if len(listed) > 1 else [HOOKS]
        return []

    def owns(self, entry: Any) -> bool:
        """Is this an entry of ours, of whatever version?"""
        return own_hooks.is_our_entry(entry, self._harness)

    def _listed(self, text: str) -> dict[str, Any]:
        try:
            found = {} if _is_empty(text) else read(text)
        except RecursionError:
            raise CheckoutError("it is nested too deeply") from None
        except json.JSONDecodeError as error:
            raise CheckoutError(f"not JSON, line {error.lineno}: {error.msg}") from None
        listed = found.get(HOOKS, {}) if isinstance(found, dict) else None
        if not isinstance(listed, dict):
            raise CheckoutError(f"{HOOKS if isinstance(found, dict) else 'what it holds'} is not an object")
        for event in self._wanted.keys() & listed.keys():
            if not isinstance(listed[event], list):
                raise CheckoutError(f"{HOOKS}.{event} is not a list")
        return {event: entries if isinstance(entries, list) else [] for event, entries in listed.items()}


def read(text: str) -> Any:
    """The value that ``text`` holds. Raises: JSONDecodeError."""
    return json.loads(_plain(text))


def extensions(text: str) -> list[str]:
    """What ``text`` has that a strict JSON parser rejects, in words."""
    uncommented = _COMMENT.sub(_blanked, text)
    found = {
        BYTE_ORDER_MARK: text.startswith("\ufeff"),
        COMMENTS: bool(_comments(text)),
        TRAILING_COMMAS: _plain(text) != uncommented,
    }
    return [name for name, present in found.items() if present]


def _is_empty(text: str) -> bool:
    """Does it hold no value, only blanks, comments and a byte order mark?"""
    return not _plain(text).strip()


def _comments(text: str) -> list[str]:
    return [found for found in _COMMENT.findall(text) if found.startswith("/")]


def _newline(text: str) -> str:
    return "\r\n" if "\r\n" in text else "\n"


class _Part(NamedTuple):
    """A member of an object or an item of a list at ``text[begin:end]``; its value starts at ``start``."""

    key: str | int
    begin: int
    start: int
    end: int


@lru_cache(maxsize=4)  # one check of a file needs it several times
def _plain(text: str) -> str:
    """``text`` with blanks in the place of whatever is no JSON."""
    return _LAST_COMMA.sub(_blanked, _COMMENT.sub(_blanked, text))


def _blanked(found: re.Match[str]) -> str:
    return found[0] if found[0][0] == '"' else re.sub(r"[^\r\n]", " ", found[0])


def _find(plain: str, path: Sequence[str | int]) -> tuple[int, list[_Part]]:
    """Where the object or list at ``path`` starts, and its parts."""
    at = _after_blank(plain, 0)
    parts = _parts(plain, at)
    for key in path:
        at = next(part.start for part in reversed(parts) if part.key == key)  # of several the last one counts
        parts = _parts(plain, at)
    return at, parts


def _parts(plain: str, at: int) -> list[_Part]:
    value = json.JSONDecoder().raw_decode
    parts: list[_Part] = []
    named, at = plain[at] == "{", _after_blank(plain, at + 1)
    while plain[at] not in "}]":
        begin, key = at, len(parts)
        if named:
            key, at = value(plain, at)
            at = _after_blank(plain, _after_blank(plain, at) + 1)
        parts.append(_Part(key, begin, at, value(plain, at)[1]))
        at = _after_blank(plain, parts[-1].end)
        if plain[at] == ",":
            at = _after_blank(plain, at + 1)
    return parts


def _after_blank(plain: str, at: int) -> int:
    found = _BLANK.match(plain, at)
    return found.end() if found else at


def _append(text: str, path: Sequence[str], key: str, value: Any) -> str:
    """Make ``value`` the last part of what is at ``path``; ``key`` '' for a list. It is indented as the rest is."""
    start, parts = _find(_plain(text), path)
    at, comma = (parts[-1].end, ",") if parts else (start + 1, "")
    name = f"{json.dumps(key, ensure_ascii=False)}: " if key else ""
    if parts and "\n" not in text[start:at]:
        return f"{text[:at]}, {name}{json.dumps(value, ensure_ascii=False)}{text[at:]}"
    newline = _newline(text)
    if remark := re.match(r"[ \t]*//[^\r\n]*", text[at:]):  # it stays on the line that it is about
        comma += remark[0]
        text = text[:at] + text[at + remark.end() :]
    indented = re.search(r"\n([ \t]+)\S", text)
    unit = indented[1] if indented else "  "
    line = text[text.rfind("\n", 0, start) + 1 :]
    outer = newline + line[: len(line) - len(line.lstrip(" \t"))]
    pretty = json.dumps(value, ensure_ascii=False, indent=unit).replace("\n", outer + unit)
    end = "" if parts or re.match(r"[ \t]*\r?\n", text[at:]) else outer
    return f"{text[:at]}{comma}{outer}{unit}{name}{pretty}{end}{text[at:]}"


def _cut(text: str, path: Sequence[str | int]) -> str:
    """``text`` without what is at ``path``, the blanks before it, and its comma. Comments inside it stay."""
    plain = _plain(text)
    _, parts = _find(plain, path[:-1])
    number = next(number for number, part in reversed([*enumerate(parts)]) if part.key == path[-1])
    part = parts[number]
    begin = len(text[: part.begin].rstrip())
    if number:
        comma = plain.rindex(",", parts[number - 1].end, part.begin)
        before, after = text[:comma] + text[comma + 1 : begin], text[part.end :]
    else:
        comma = _after_blank(_COMMENT.sub(_blanked, text), part.end)
        before, after = text[:begin], text[part.end : comma] + text[comma + (text[comma] == ",") :]
    newline = _newline(text)
    indent = text[begin : part.begin].rpartition("\n")[2]
    for comment in _comments(text[part.begin : part.end]):
        before += newline + indent + comment
    ends_in_comment = not _plain(before + "x").endswith("x")
    if ends_in_comment and not re.match(r"[ \t]*[\r\n]", after):
        before += newline
    return before + after
