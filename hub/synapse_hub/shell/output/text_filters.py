"""Predict the output of simple text filters such as ``grep``, ``sed`` and ``awk``, without running them.

To check ``git branch | grep old | xargs git branch -D``, the guard must know which lines reach ``xargs``. Start with
`output_of`. `_FILTERS` lists the supported programs and options.
"""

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
# Matches `s/old/new/g` or `s|old|new|p`.
_SED_SUBSTITUTION = re.compile(r"s([/|#])(?P<old>(?:(?!\1).)+)\1(?P<new>(?:(?!\1)[^&\\]){0,100})\1(?P<flags>g?p?)")
# Matches `/main/d`, `/main/!d` or `2p`.
_SED_SELECTION = re.compile(r"(/(?P<pattern>[^/]+)/|(?P<number>[0-9]{1,4}))(?P<negated>!?)(?P<verb>[dp])")
# Matches `$2`, `$NF` or `substr($0, 4)`.
_AWK_PRINTED = r"\$(?P<field>[1-9]|NF)|substr\(\$0, *(?P<column>[1-9][0-9]?)\)"
# Matches `NR > 1 && /old/ {print $1; exit}`. The next three patterns match one condition each.
_AWK = re.compile(rf" *(?P<conditions>[^{{]*?) *\{{ *print ({_AWK_PRINTED})(?P<exit>; *exit)?;? *\}} *")
# Matches `NR > 1`.
_AWK_ROW_NUMBER = re.compile(r"NR *(?P<operator>[<>]=?|[=!]=) *(?P<number>\d{1,8})")
# Matches `/old/`, `!/old/`, `$1 ~ /old/` or `$1 !~ /old/`.
_AWK_MATCH = re.compile(r"(\$(?P<field>[1-9]|NF) *(?=!?~))?(?P<negated>!?)(?(field)~ *)/(?P<pattern>(\\/|[^/])++)/")
# Matches `$1 == "M"`.
_AWK_EQUALITY = re.compile(r'\$(?P<field>[1-9]|NF) *(?P<operator>[=!]=) *"(?P<text>[^"\\]*)"')
_COMPARISONS = {"<": lt, "<=": le, ">": gt, ">=": ge, "==": eq, "!=": ne}
_EXPRESSION_OPTION = re.compile(r"-[A-Za-z]*e")
_NUMBER = re.compile(r"[0-9]{1,4}")
# Matches a range for `cut`: `3`, `3-` or `3-5`.
_RANGE = re.compile(r"(?P<first>[1-9]\d{0,3})(?P<dash>-(?P<last>\d{1,4})?)?")

# Takes a program's arguments and input lines, and returns its output lines. Raises: Unsupported, OutOfTime.
_Filter = Callable[[Arguments, list[str], Disk], list[str]]


def output_of(words: Sequence[str], stdin: Callable[[], Word], disk: Disk) -> Word:
    """Return what the filter ``words`` prints, or None if that is unknown.

    The output is unknown if the program or its arguments are not supported, if it reads a file, or if the input is
    unknown or too long.
    """
    return _filtered(words, stdin, disk, ignored=())


def _filtered(words: Sequence[str], stdin: Callable[[], Word], disk: Disk, ignored: Sequence[str]) -> Word:
    """Implement `output_of`. ``ignored`` are further options to accept, which have no effect."""
    program = program_of([*words[:1]])
    if program not in _FILTERS:
        return None
    apply, flags, valued = _FILTERS[program]
    if apply is _grep:
        words = _with_one_expression(words)
    given = arguments(
        [_expand_count_option(word) if program in ("head", "tail") else word for word in words[1:]], valued
    )
    if not given.options <= {*flags.split(), *valued.split(), *ignored}:
        return None
    # Only one `-e` is supported, since `arguments` keeps only the last value of an option.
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
    except Unsupported, OutOfTime:
        return None


def grep_succeeds(words: Sequence[str], text: str, disk: Disk) -> bool | None:
    """Return whether a ``grep`` succeeds on ``text``, with or without ``-q``. Return None if that is unknown."""
    output = _filtered(words, lambda: text, disk, ignored=("q", "quiet", "s"))
    return None if output is None else bool(output)


def _with_one_expression(words: Sequence[str]) -> list[str]:
    """Merge the patterns of ``grep -e a -e b`` into one ``-e``. To grep, each line of that value is a pattern."""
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


def _expand_count_option(word: str) -> str:
    """Rewrite the ``-5`` of ``head -5`` as ``-n5``."""
    return f"-n{word[1:]}" if re.fullmatch(r"-\d+", word) else word


def _only_operand(given: Arguments, *more: Word) -> str:
    """Return the single word among the operands and ``more``. Raise Unsupported unless there is exactly one.

    A second operand would be a file to read.
    """
    match [*more, *given.operands]:
        case [str(operand)]:
            return operand
    raise Unsupported


def _expression(given: Arguments) -> str:
    return _only_operand(given, given.value("e")) if given.has("e") else _only_operand(given)


def _match_or_raise(form: re.Pattern[str], text: Word) -> re.Match[str]:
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
        # `-i` is emulated by lowering the pattern's case. That would change the meaning of `\W` or `[A-Z]`.
        if re.search(r"\\[A-Z]|\[", pattern):
            raise Unsupported
        pattern = pattern.lower()
    if given.has("x", "w"):
        template = "^({})$" if given.has("x") else r"(^|\W)({})(\W|$)"
        # A basic expression needs a backslash before each of the template's parentheses and bars.
        pattern = (template if extended else re.sub(r"[()|]", r"\\\g<0>", template)).format(pattern)
    matcher = Regex(pattern, disk.check_time, extended=extended)
    selected = [line for line in lines if matcher.occurs_in(line.lower() if given.has("i") else line) != given.has("v")]
    if given.has("m"):
        selected = selected[: int(_match_or_raise(_NUMBER, given.value("m"))[0])]
    if not given.has("o"):
        return selected
    if given.has("i", "v", "w") or matcher.occurs_in(""):
        raise Unsupported
    return [line[start:end] for line in selected for start, end in matcher.spans(line)]


def _sed(given: Arguments, lines: list[str], disk: Disk) -> list[str]:
    """Apply a sed script of one command. It must either have both ``-n`` and ``p``, or neither."""
    text, extended = _expression(given), given.has("E", "r")
    if given.has("n") != text.endswith("p"):
        raise Unsupported
    if script := _SED_SUBSTITUTION.fullmatch(text):
        old = Regex(script["old"], disk.check_time, extended=extended)
        printed = filter(old.occurs_in, lines) if given.has("n") else lines
        return [_substituted(line, old, script["new"], everywhere="g" in script["flags"]) for line in printed]
    script = _match_or_raise(_SED_SELECTION, text)
    keeps_matches = (script["verb"] == "p") != bool(script["negated"])
    if script["number"]:
        return [line for number, line in enumerate(lines, 1) if (number == int(script["number"])) == keeps_matches]
    matcher = Regex(script["pattern"], disk.check_time, extended=extended)
    return [line for line in lines if matcher.occurs_in(line) == keeps_matches]


def _substituted(line: str, matcher: Regex, new: str, *, everywhere: bool) -> str:
    kept = []
    position = 0
    for start, end in matcher.spans(line):
        kept.append(line[position:start])
        position = end
        if not everywhere:
            break
    return new.join([*kept, line[position:]])


def _awk(given: Arguments, lines: list[str], disk: Disk) -> list[str]:
    script = _match_or_raise(_AWK, _only_operand(given))
    rows = list(enumerate(lines, 1))
    for condition in script["conditions"].split("&&") if script["conditions"] else ():
        holds = _awk_condition(condition.strip(), disk)
        rows = [(number, line) for number, line in rows if holds(number, line)]
    if script["exit"]:
        rows = rows[:1]
    start = int(script["column"] or 1) - 1
    return [_awk_field(line, script["field"])[start:] for _, line in rows]


def _awk_condition(text: str, disk: Disk) -> Callable[[int, str], bool]:
    """Compile one awk condition into a function of a line's number and text."""
    if by_number := _AWK_ROW_NUMBER.fullmatch(text):
        return lambda number, _: _COMPARISONS[by_number["operator"]](number, int(by_number["number"]))
    if by_text := _AWK_EQUALITY.fullmatch(text):
        return lambda _, line: _COMPARISONS[by_text["operator"]](_awk_field(line, by_text["field"]), by_text["text"])
    by_pattern = _match_or_raise(_AWK_MATCH, text)
    matcher = Regex(by_pattern["pattern"].replace("\\/", "/"), disk.check_time, extended=True)
    return lambda _, line: matcher.occurs_in(_awk_field(line, by_pattern["field"])) != bool(by_pattern["negated"])


def _awk_field(line: str, field: str | None) -> str:
    """Return a field of ``line``. ``field`` is a number, ``NF`` for the last field, or None for the whole line."""
    if field is None:
        return line
    fields = re.findall(r"[^ \t]+", line)
    return "".join(fields[-1:] if field == "NF" else fields[int(field) - 1 : int(field)])


def _cut(given: Arguments, lines: list[str], _: Disk) -> list[str]:
    bounds = _match_or_raise(_RANGE, given.value("c", "f"))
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
    """Apply ``tr -d`` or ``tr -s`` with plain characters, or a ``tr`` that replaces newlines with spaces."""
    if given.operands == ["\\n", " "] and not given.options:
        return ["".join(f"{line} " for line in lines)]
    characters = _only_operand(given)
    if len(given.options) != 1 or not characters or not {*characters}.isdisjoint("\\-[\n"):
        raise Unsupported
    if given.has("s"):
        repeated = re.compile(rf"([{re.escape(characters)}])\1+")
        return [repeated.sub(r"\1", line) for line in lines]
    table = dict.fromkeys(map(ord, characters))
    return [line.translate(table) for line in lines]


def _xargs(given: Arguments, lines: list[str], _: Disk) -> list[str]:
    """Apply ``xargs`` without a command. It prints all words on one line, which is a common way to trim whitespace."""
    text = " ".join(lines)
    if given.operands or not {*text}.isdisjoint("'\"\\"):
        raise Unsupported
    return [" ".join(text.split())]


# For each program: the function that emulates it, its options without a value, and its options with a value.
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
