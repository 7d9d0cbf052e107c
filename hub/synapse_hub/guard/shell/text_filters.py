"""The output of the simple filters that stand between a listing and ``xargs``. The programs are not run."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from synapse_hub.guard.shell import regex
from synapse_hub.guard.shell.command import Word, program_of
from synapse_hub.guard.shell.disk import Disk, OutOfTime
from synapse_hub.guard.shell.options import Arguments, arguments
from synapse_hub.guard.shell.regex import Regex, Unsupported

_MAX_LINES = 2000
_MAX_LINE_CHARACTERS = 1000
_SED = re.compile(r"s/(?P<old>[^/]+)/(?P<new>[^/&\\]{0,100})/(?P<all>g?)|/(?P<pattern>[^/]+)/(?P<keeps>!?)d")
_AWK = re.compile(r"((?P<negated>!?)/(?P<pattern>[^/]+)/ *)?\{ *print \$(?P<field>[1-9]|NF);? *\}")
_RANGE = re.compile(r"(?P<first>[1-9]\d{0,3})(?P<dash>-(?P<last>\d{1,4})?)?")

# Raises: Unsupported, OutOfTime.
_Filter = Callable[[Arguments, list[str], Disk], list[str]]


def output_of(words: Sequence[str], stdin: Callable[[], Word], disk: Disk) -> Word:
    """None if it is unknown: another program or form, a file as input, or too much text."""
    program = program_of([*words[:1]])
    if program not in _FILTERS:
        return None
    apply, flags, valued = _FILTERS[program]
    given = arguments([_as_count(word) if program in ("head", "tail") else word for word in words[1:]], valued)
    if not given.options <= {*flags.split(), *valued.split()} or words.count("-e") > 1:
        return None
    text = stdin()
    if text is None or text.count("\n") > _MAX_LINES or "\0" in text:
        return None
    lines = text.removesuffix("\n").split("\n") if text else []
    if any(len(line) > _MAX_LINE_CHARACTERS for line in lines):
        return None
    if program == "egrep":
        given.options.add("E")
    try:
        return "".join(f"{line}\n" for line in apply(given, lines, disk))
    except (Unsupported, OutOfTime):
        return None


def _as_count(word: str) -> str:
    return f"-n{word[1:]}" if re.fullmatch(r"-\d+", word) else word


def _operand(given: Arguments, *more: Word) -> str:
    """The only one. Another would be a file to read."""
    match [*more, *given.operands]:
        case [str(operand)]:
            return operand
    raise Unsupported


def _parsed(form: re.Pattern[str], text: Word) -> re.Match[str]:
    if not (parts := form.fullmatch(text or "")):
        raise Unsupported
    return parts


def _grep(given: Arguments, lines: list[str], disk: Disk) -> list[str]:
    pattern = _operand(given, given.value("e")) if given.has("e") else _operand(given)
    extended = given.has("E", "F")
    if given.has("F"):
        pattern = regex.literal(pattern)
    if given.has("i"):
        if re.search(r"\\[A-Z]|\[", pattern):
            raise Unsupported
        pattern = pattern.lower()
    if given.has("x", "w"):
        around = "^({})$" if given.has("x") else r"(^|\W)({})(\W|$)"
        pattern = (around if extended else re.sub(r"[()|]", r"\\\g<0>", around)).format(pattern)
    wanted = Regex(pattern, disk.check_time, extended=extended)
    return [line for line in lines if wanted.occurs_in(line.lower() if given.has("i") else line) != given.has("v")]


def _sed(given: Arguments, lines: list[str], disk: Disk) -> list[str]:
    script = _parsed(_SED, _operand(given))
    wanted = Regex(script["old"] or script["pattern"], disk.check_time, extended=given.has("E", "r"))
    if script["pattern"]:
        return [line for line in lines if wanted.occurs_in(line) == bool(script["keeps"])]
    return [_substituted(line, wanted, script["new"], everywhere=bool(script["all"])) for line in lines]


def _substituted(line: str, wanted: Regex, new: str, *, everywhere: bool) -> str:
    kept = []
    position = 0
    for start, end in wanted.spans(line):
        kept.append(line[position:start])
        position = end
        if not everywhere:
            break
    return new.join([*kept, line[position:]])


def _awk(given: Arguments, lines: list[str], disk: Disk) -> list[str]:
    script = _parsed(_AWK, _operand(given))
    wanted = Regex(script["pattern"] or "", disk.check_time, extended=True)
    rows = (re.findall(r"[^ \t]+", line) for line in lines if wanted.occurs_in(line) != bool(script["negated"]))
    column = slice(-1, None) if script["field"] == "NF" else slice(int(script["field"]) - 1, int(script["field"]))
    return ["".join(row[column]) for row in rows]


def _cut(given: Arguments, lines: list[str], _: Disk) -> list[str]:
    bounds = _parsed(_RANGE, given.value("c", "f"))
    last = bounds["last"] if bounds["dash"] else bounds["first"]
    part = slice(int(bounds["first"]) - 1, int(last) if last else None)
    delimiter = given.value("d") or "\t"
    if given.operands or len(delimiter) > 1:
        raise Unsupported
    if given.has("c"):
        return [line[part] for line in lines]
    return [delimiter.join(line.split(delimiter)[part]) if delimiter in line else line for line in lines]


def _count(given: Arguments) -> str:
    count = given.value("n") or "10"
    if given.operands or not re.fullmatch(r"\+?[1-9]\d{0,8}", count):
        raise Unsupported
    return count


def _head(given: Arguments, lines: list[str], _: Disk) -> list[str]:
    return lines[: int(_count(given))]


def _tail(given: Arguments, lines: list[str], _: Disk) -> list[str]:
    count = _count(given)
    return lines[int(count) - 1 :] if count.startswith("+") else lines[-int(count) :]


def _sort(given: Arguments, lines: list[str], _: Disk) -> list[str]:
    if given.operands:
        raise Unsupported
    return sorted({*lines} if given.has("u") else lines, reverse=given.has("r"))


def _tr(given: Arguments, lines: list[str], _: Disk) -> list[str]:
    deleted = _operand(given)
    if not given.has("d") or not {*deleted}.isdisjoint("\\-[\n"):
        raise Unsupported
    table = dict.fromkeys(map(ord, deleted))
    return [line.translate(table) for line in lines]


# By program: its function, its options without a value, and those with one.
_FILTERS: dict[str, tuple[_Filter, str, str]] = {
    **dict.fromkeys(("grep", "egrep"), (_grep, "v E F i w x", "e")),
    "awk": (_awk, "", ""),
    "cut": (_cut, "", "c d f"),
    "head": (_head, "", "n"),
    "sed": (_sed, "E r", ""),
    "sort": (_sort, "r u", ""),
    "tail": (_tail, "", "n"),
    "tr": (_tr, "d", ""),
}
