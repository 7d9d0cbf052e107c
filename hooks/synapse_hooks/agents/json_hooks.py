"""Add, find and remove our hook entries in a coding agent's JSON configuration, which lists hooks by event.

The file belongs to the user, and may have comments and trailing commas. To keep its formatting, this module never
serialises the parsed file again. It only inserts text and cuts text out. Start reading at `JsonHooks`.
"""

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
# These two patterns also match whole strings, so that a `//` or a comma inside a string is skipped. See `_blanked`.
_COMMENT = re.compile(rf"{_STRING}|//[^\r\n]*|/\*.*?\*/|\ufeff", re.DOTALL)
_LAST_COMMA = re.compile(rf"{_STRING}|,(?=\s*[}}\]])", re.DOTALL)
_BLANK = re.compile(r"\s*")


class JsonHooks:
    """The hook entries that the coding agent ``harness`` should have. The events in ``left_out`` get no entry.

    A method that takes the text of a configuration raises CheckoutError if it cannot understand that text.
    """

    def __init__(self, harness: str, left_out: Collection[str] = ()) -> None:
        self._harness = harness
        # The top-level members, besides the hooks, that the agent requires in the file.
        self._root_members = PROGRAMS[harness].root
        # The top-level members that the agent itself adds to the file. They do not count as the user's settings.
        self._stamps = PROGRAMS[harness].stamps
        self._wanted = hook_commands.entries(PROGRAMS[harness])
        for event in left_out:
            del self._wanted[event]

    def text(self) -> str:
        """Return a configuration that has only our hooks."""
        return json.dumps({**self._root_members, HOOKS: self._wanted}, ensure_ascii=False, indent=2) + "\n"

    def state(self, text: str) -> str:
        """Return ``installed``, ``outdated`` or ``missing`` for our entries in ``text``."""
        listed = self._listed(text)
        ours_by_event = {event: ours for event, entries in listed.items() if (ours := [*filter(self.owns, entries)])}
        if not ours_by_event:
            return "missing"
        return "installed" if ours_by_event == self._wanted else "outdated"

    def needs_only_additions(self, text: str) -> bool:
        """Return true if ``text`` can be updated just by adding entries, so that no entry changes or moves."""
        for event, entries in self._listed(text).items():
            ours = [*filter(self.owns, entries)]
            if ours != self._wanted.get(event, [])[: len(ours)]:
                return False
        return True

    def put(self, text: str) -> str:
        """Return ``text`` with our missing entries appended.

        If ``text`` already has entries of ours, `needs_only_additions` must be true for it.
        """
        listed = self._listed(text)
        if _is_empty(text):
            # A lone byte order mark is dropped: most agents would ignore the file for it.
            kept = text.removeprefix("\ufeff").rstrip()
            newline = _newline(text)
            return (kept + newline if kept else "") + self.text().replace("\n", newline)
        document = read(text)
        for key, value in self._root_members.items():
            if key not in document:
                text = _append(text, [], key, value)
        if HOOKS not in document:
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
        """Return ``text`` without our entries."""
        while path := self._next_to_remove(self._listed(text)):
            text = _cut(text, path)
        return text

    def take(self, text: str) -> str:
        """Return ``text`` without our entries, or '' if no setting or comment would be left."""
        text = self.cut(text)
        has_settings = not _is_empty(text) and read(text).keys() - {*self._root_members, *self._stamps}
        return text if has_settings or _comments(text) else ""

    def _next_to_remove(self, listed: dict[str, list[Any]]) -> list[str | int]:
        """Return the keys and indexes that lead to the next thing to remove, or an empty list if nothing is left.

        That is one of our entries, or a whole list or object that holds only our entries.
        """
        for event, entries in listed.items():
            our_indexes = [number for number, entry in enumerate(entries) if self.owns(entry)]
            if our_indexes and len(our_indexes) < len(entries):
                return [HOOKS, event, our_indexes[0]]
            if our_indexes:
                return [HOOKS, event] if len(listed) > 1 else [HOOKS]
        return []

    def owns(self, entry: Any) -> bool:
        """Return true if ``entry`` is one of our hooks, from any release."""
        return own_hooks.is_our_entry(entry, self._harness)

    def _listed(self, text: str) -> dict[str, Any]:
        """Parse ``text``, and return all of its hook entries by event."""
        try:
            document = {} if _is_empty(text) else read(text)
        except RecursionError:
            raise CheckoutError("it is nested too deeply") from None
        except json.JSONDecodeError as error:
            raise CheckoutError(f"not JSON, line {error.lineno}: {error.msg}") from None
        listed = document.get(HOOKS, {}) if isinstance(document, dict) else None
        if not isinstance(listed, dict):
            raise CheckoutError(f"{HOOKS if isinstance(document, dict) else 'what it holds'} is not an object")
        for event in self._wanted.keys() & listed.keys():
            if not isinstance(listed[event], list):
                raise CheckoutError(f"{HOOKS}.{event} is not a list")
        return {event: entries if isinstance(entries, list) else [] for event, entries in listed.items()}


def read(text: str) -> Any:
    """Parse JSON that may have comments, trailing commas and a byte order mark. Raises: JSONDecodeError."""
    return json.loads(_plain(text))


def extensions(text: str) -> list[str]:
    """Name the things in ``text`` that a strict JSON parser rejects, such as "comments"."""
    uncommented = _COMMENT.sub(_blanked, text)
    found = {
        BYTE_ORDER_MARK: text.startswith("\ufeff"),
        COMMENTS: bool(_comments(text)),
        TRAILING_COMMAS: _plain(text) != uncommented,
    }
    return [name for name, present in found.items() if present]


def _is_empty(text: str) -> bool:
    """Return true if ``text`` has nothing but whitespace, comments and a byte order mark."""
    return not _plain(text).strip()


def _comments(text: str) -> list[str]:
    return [found for found in _COMMENT.findall(text) if found.startswith("/")]


def _newline(text: str) -> str:
    return "\r\n" if "\r\n" in text else "\n"


class _Part(NamedTuple):
    """A member of an object or an item of a list, found at ``text[begin:end]``.

    Attributes:
        key: the member's name, or the item's index.
        start: where the value starts. For a member, that is after its name.
    """

    key: str | int
    begin: int
    start: int
    end: int


@lru_cache(maxsize=4)  # one check of a file needs it several times
def _plain(text: str) -> str:
    """Replace comments, trailing commas and a byte order mark by spaces. All offsets stay the same."""
    return _LAST_COMMA.sub(_blanked, _COMMENT.sub(_blanked, text))


def _blanked(found: re.Match[str]) -> str:
    """Return a matched JSON string unchanged. Turn any other match into spaces, but keep its line breaks."""
    return found[0] if found[0][0] == '"' else re.sub(r"[^\r\n]", " ", found[0])


def _find(plain: str, path: Sequence[str | int]) -> tuple[int, list[_Part]]:
    """Return the offset of the object or list at ``path``, and its members or items."""
    at = _after_blank(plain, 0)
    parts = _parts(plain, at)
    for key in path:
        # If a key occurs twice, the last one counts.
        at = next(part.start for part in reversed(parts) if part.key == key)
        parts = _parts(plain, at)
    return at, parts


def _parts(plain: str, at: int) -> list[_Part]:
    """Return the members or items of the object or list that starts at the offset ``at``."""
    decode = json.JSONDecoder().raw_decode
    parts: list[_Part] = []
    is_object, at = plain[at] == "{", _after_blank(plain, at + 1)
    while plain[at] not in "}]":
        begin, key = at, len(parts)
        if is_object:
            key, at = decode(plain, at)
            at = _after_blank(plain, _after_blank(plain, at) + 1)
        parts.append(_Part(key, begin, at, decode(plain, at)[1]))
        at = _after_blank(plain, parts[-1].end)
        if plain[at] == ",":
            at = _after_blank(plain, at + 1)
    return parts


def _after_blank(plain: str, at: int) -> int:
    found = _BLANK.match(plain, at)
    return found.end() if found else at


def _append(text: str, path: Sequence[str], key: str, value: Any) -> str:
    """Append ``value`` to the object or list at ``path``, indented like the rest. For a list, ``key`` is ''."""
    start, parts = _find(_plain(text), path)
    at, comma = (parts[-1].end, ",") if parts else (start + 1, "")
    name = f"{json.dumps(key, ensure_ascii=False)}: " if key else ""
    if parts and "\n" not in text[start:at]:
        return f"{text[:at]}, {name}{json.dumps(value, ensure_ascii=False)}{text[at:]}"
    newline = _newline(text)
    # A comment after the previous part stays on that part's line.
    if line_comment := re.match(r"[ \t]*//[^\r\n]*", text[at:]):
        comma += line_comment[0]
        text = text[:at] + text[at + line_comment.end() :]
    indented = re.search(r"\n([ \t]+)\S", text)
    indent_step = indented[1] if indented else "  "
    line = text[text.rfind("\n", 0, start) + 1 :]
    outer_line_start = newline + line[: len(line) - len(line.lstrip(" \t"))]
    pretty = json.dumps(value, ensure_ascii=False, indent=indent_step).replace("\n", outer_line_start + indent_step)
    end = "" if parts or re.match(r"[ \t]*\r?\n", text[at:]) else outer_line_start
    return f"{text[:at]}{comma}{outer_line_start}{indent_step}{name}{pretty}{end}{text[at:]}"


def _cut(text: str, path: Sequence[str | int]) -> str:
    """Remove the part at ``path``, the whitespace before it, and its comma. Comments inside the part are kept."""
    plain = _plain(text)
    _, parts = _find(plain, path[:-1])
    number = next(number for number, part in reversed([*enumerate(parts)]) if part.key == path[-1])
    part = parts[number]
    begin = len(text[: part.begin].rstrip())
    # Remove the comma before the part. The first part has none, so remove the comma after it, if there is one.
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
    # If `before` ends in a `//` comment, that comment would swallow the first line of `after`.
    ends_in_comment = not _plain(before + "x").endswith("x")
    if ends_in_comment and not re.match(r"[ \t]*[\r\n]", after):
        before += newline
    return before + after
