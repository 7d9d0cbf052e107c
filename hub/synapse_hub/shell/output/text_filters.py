"""The output of the simple filters that stand between a listing and ``xargs``. The programs are not run."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from itertools import groupby
from operator import eq, ge, gt, le, lt, ne

from synapse_hub.shell.model import regex
from synapse_hub.shell.model.command import Word, program_of
from synapse_hub.shell.model.disk import Disk, OutOfTime
from synapse_hub.shell.model.options import Arguments, arguments
from synapse_hub.shell.model.regex import Regex, Unsupported

_MAX_LINES = 2000
_MAX_LINE_CHARACTERS = 1000
_SED_SUBSTITUTION = re.compile(r"s([/|#])(?P<old>(?:(?!\1).)+)\1(?P<new>(?:(?!\1)[^&\\]){0,100})\1(?P<flags>g?p?)")
_SED_SELECTION = re.compile(r"(/(?P<pattern>[^/]+)/|(?P<number>[0-9]{1,4}))(?P<negated>!?)(?P<verb>[dp])")
_AWK_PRINTED = r"\$(?P<field>[1-9]|NF)|substr\(\$0, *(?P<column>[1-9][0-9]?)\)"
_AWK = re.compile(rf" *(?P<conditions>[^{{]*?) *\{{ *print ({_AWK_PRINTED})(?P<exit>; *exit)?;? *\}} *")
_AWK_ROW_NUMBER = re.compile(r"NR *(?P<operator>[<>]=?|[=!]=) *(?P<number>\d{1,8})")
_AWK_MATCH = re.compile(r"(\$(?P<field>[1-9]|NF) *(?=!?~))?(?P<negated>!?)(?(field)~ *)/(?P<pattern>(\\/|[^/])++)/")
_AWK_EQUALITY = re.compile(r'\$(?P<field>[1-9]|NF) *(?P<operator>[=!]=) *"(?P<text>[^"\\]*)"')
_COMPARISONS = {"<": lt, "<=": le, ">": gt, ">=": ge, "==": eq, "!=": ne}
_EXPRESSION_OPTION = re.compile(r"-[A-Za-z]*e")
_NUMBER = re.compile(r"[0-9]{1,4}")
_RANGE = re.compile(r"(?P<first>[1-9]\d{0,3})(?P<dash>-(?P<last>\d{1,4})?)?")

# Raises: Unsupported, OutOfTime.
_Filter = Callable[[Arguments, list[str], Disk], list[str]]


def output_of(words: Sequence[str], stdin: Callable[[], Word], disk: Disk) -> Word:
    """None if it is unknown: another program or form, a file as input, or too much text."""
    return _filtered(words, stdin, disk, ignored=())


def _filtered(words: Sequence[str], stdin: Callable[[], Word], disk: Disk, ignored: Sequence[str]) -> Word:
    program = program_of([*words[:1]])
    if program not in _FILTERS:
        return None
    apply, flags, valued = _FILTERS[program]
    if apply is _grep:
        words = _with_one_expression(words)
    given = arguments([_as_count(word) if program in ("head", "tail") else word for word in words[1:]], valued)
    if not given.options <= {*flags.split(), *valued.split(), *ignored}:
        return None
    if sum(1 for word in words if _EXPRESSION_OPTION.match(word)) > 1:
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


def grep_succeeds(words: Sequence[str], text: str, disk: Disk) -> bool | None:
    """Tell whether a ``grep`` succeeds on ``text``, with or without ``-q``. None if it is unknown."""
    output = _filtered(words, lambda: text, disk, ignored=("q", "quiet", "s"))
    return None if output is None else bool(output)


def _with_one_expression(words: Sequence[str]) -> list[str]:
    """Join the patterns of ``grep -e a -e b``. It takes them as the lines of one pattern too."""
    others, patterns = [], []
    remaining = iter(words)
    for word in remaining:
        if not re.fullmatch("-[vEFioqswx]*e", word):
            others.append(word)
            continue
        patterns.append(next(remaining, ""))
        if word != "-e":
            others.append(word.removesuffix("e"))
    return [*others, "-e", "\n".join(patterns)] if patterns else others


def _as_count(word: str) -> str:
    return f"-n{word[1:]}" if re.fullmatch(r"-\d+", word) else word


def _operand(given: Arguments, *more: Word) -> str:
    """The only one. Another would be a file to read."""
    match [*more, *given.operands]:
        case [str(operand)]:
            return operand
    raise Unsupported


def _expression(given: Arguments) -> str:
    return _operand(given, given.value("e")) if given.has("e") else _operand(given)


def _parsed(form: re.Pattern[str], text: Word) -> re.Match[str]:
    if not (parts := form.fullmatch(text or "")):
        raise Unsupported
    return parts


def _grep(given: Arguments, lines: list[str], disk: Disk) -> list[str]:
    patterns = _expression(given).split("\n")
    extended = given.has("E", "F")
    if given.has("F"):
        patterns = [*map(regex.literal, patterns)]
    pattern = ("|" if extended else r"\|").join(patterns)
    if given.has("i"):
        if re.search(r"\\[A-Z]|\[", pattern):
            raise Unsupported
        pattern = pattern.lower()
    if given.has("x", "w"):
        around = "^({})$" if given.has("x") else r"(^|\W)({})(\W|$)"
        pattern = (around if extended else re.sub(r"[()|]", r"\\\g<0>", around)).format(pattern)
    wanted = Regex(pattern, disk.check_time, extended=extended)
    found = [line for line in lines if wanted.occurs_in(line.lower() if given.has("i") else line) != given.has("v")]
    if given.has("m"):
        found = found[: int(_parsed(_NUMBER, given.value("m"))[0])]
    if not given.has("o"):
        return found
    if given.has("i", "v", "w") or wanted.occurs_in(""):
        raise Unsupported
    return [line[start:end] for line in found for start, end in wanted.spans(line)]


def _sed(given: Arguments, lines: list[str], disk: Disk) -> list[str]:
    """One command. It prints either by default, or with ``-n`` and ``p``."""
    text, extended = _expression(given), given.has("E", "r")
    if given.has("n") != text.endswith("p"):
        raise Unsupported
    if script := _SED_SUBSTITUTION.fullmatch(text):
        old = Regex(script["old"], disk.check_time, extended=extended)
        printed = filter(old.occurs_in, lines) if given.has("n") else lines
        return [_substituted(line, old, script["new"], everywhere="g" in script["flags"]) for line in printed]
    script = _parsed(_SED_SELECTION, text)
    keeps_matches = (script["verb"] == "p") != bool(script["negated"])
    if script["number"]:
        return [line for number, line in enumerate(lines, 1) if (number == int(script["number"])) == keeps_matches]
    wanted = Regex(script["pattern"], disk.check_time, extended=extended)
    return [line for line in lines if wanted.occurs_in(line) == keeps_matches]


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
    rows = list(enumerate(lines, 1))
    for condition in script["conditions"].split("&&") if script["conditions"] else ():
        holds = _awk_condition(condition.strip(), disk)
        rows = [(number, line) for number, line in rows if holds(number, line)]
    if script["exit"]:
        rows = rows[:1]
    start = int(script["column"] or 1) - 1
    return [_awk_field(line, script["field"])[start:] for _, line in rows]


def _awk_condition(text: str, disk: Disk) -> Callable[[int, str], bool]:
    """A test of a line's number and text."""
    if by_number := _AWK_ROW_NUMBER.fullmatch(text):
        return lambda number, _: _COMPARISONS[by_number["operator"]](number, int(by_number["number"]))
    if by_text := _AWK_EQUALITY.fullmatch(text):
        return lambda _, line: _COMPARISONS[by_text["operator"]](_awk_field(line, by_text["field"]), by_text["text"])
    search = _parsed(_AWK_MATCH, text)
    wanted = Regex(search["pattern"].replace("\\/", "/"), disk.check_time, extended=True)
    return lambda _, line: wanted.occurs_in(_awk_field(line, search["field"])) != bool(search["negated"])


def _awk_field(line: str, field: str | None) -> str:
    """``field``: a number or ``NF``; None for the whole line."""
    if field is None:
        return line
    fields = re.findall(r"[^ \t]+", line)
    return "".join(fields[-1:] if field == "NF" else fields[int(field) - 1 : int(field)])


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
    kept = {*lines} if given.has("u") else lines
    if not given.has("n"):
        return sorted(kept, reverse=given.has("r"))
    if not all(line.isascii() and line.isdecimal() for line in lines):
        raise Unsupported
    return sorted(kept, key=int, reverse=given.has("r"))


def _uniq(given: Arguments, lines: list[str], _: Disk) -> list[str]:
    if given.operands:
        raise Unsupported
    return [line for line, _repeats in groupby(lines)]


def _tr(given: Arguments, lines: list[str], _: Disk) -> list[str]:
    if given.operands == ["\\n", " "] and not given.options:
        return ["".join(f"{line} " for line in lines)]
    characters = _operand(given)
    if len(given.options) != 1 or not characters or not {*characters}.isdisjoint("\\-[\n"):
        raise Unsupported
    if given.has("s"):
        repeated = re.compile(rf"([{re.escape(characters)}])\1+")
        return [repeated.sub(r"\1", line) for line in lines]
    table = dict.fromkeys(map(ord, characters))
    return [line.translate(table) for line in lines]


def _xargs(given: Arguments, lines: list[str], _: Disk) -> list[str]:
    """Without a command it prints its words on one line, which is the usual way to trim them."""
    text = " ".join(lines)
    if given.operands or not {*text}.isdisjoint("'\"\\"):
        raise Unsupported
    return [" ".join(text.split())]


# By program: its function, its options without a value, and those with one.
_FILTERS: dict[str, tuple[_Filter, str, str]] = {
    **dict.fromkeys(("grep", "egrep"), (_grep, "v E F i o w x", "e m")),
    "awk": (_awk, "", ""),
    "cut": (_cut, "", "c d f"),
    "head": (_head, "", "n"),
    "sed": (_sed, "E r n", "e"),
    "sort": (_sort, "r u n", ""),
    "tail": (_tail, "", "n"),
    "tr": (_tr, "d s", ""),
    "uniq": (_uniq, "", ""),
    "xargs": (_xargs, "", ""),
}
