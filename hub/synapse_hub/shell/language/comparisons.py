"""Evaluate the shell tests with which a loop selects items, such as ``[ "$w" != "$main" ]`` or ``case $w in``.

A loop may list all worktrees, skip one, and remove the rest. To predict what it removes, the test has to be evaluated.
A result of None means that the answer is unknown.

Only "items" are compared: values that came from a wildcard or from a command that lists things. Other values may be
inventions of the parser, such as the file name that it assumes for ``mktemp``.
"""

from collections.abc import Container, Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby

from tree_sitter import Node

from synapse_hub.shell.language import expansion, syntax
from synapse_hub.shell.language.expansion import Shell
from synapse_hub.shell.language.syntax import text_of
from synapse_hub.shell.model.disk import Disk, OutOfTime
from synapse_hub.shell.model.regex import Regex, Unsupported

_MAX_MATCHED_CHARACTERS = 1000
_MAX_WORDS = 100

# The nodes that make up one word of the source.
_SourceWord = list[Node]


@dataclass(frozen=True)
class Items:
    """The texts that are safe to compare.

    Attributes:
        listed: the values that came from wildcards and listings.
        current: the items that the enclosing loops are processing. Parts of these, such as a basename, count too.
    """

    listed: Container[str]
    current: Sequence[str]

    def __contains__(self, text: object) -> bool:
        return isinstance(text, str) and (text in self.listed or self.is_current(text))

    def is_current(self, text: str) -> bool:
        """Return true if ``text`` is part of an item that an enclosing loop is processing."""
        return bool(text) and any(text in item for item in self.current)


def holds(test: Node, shell: Shell, items: Items, disk: Disk) -> bool | None:
    """Evaluate a ``[ … ]`` or ``[[ … ]]`` that has an operator. Return None if the result is unknown.

    The command substitutions in the test are simulated too.
    """
    bracket = test.children[0].type
    words = _words_of(test)
    if test.has_error or bracket not in ("[", "[[") or len(words) > _MAX_WORDS:
        expansion.run_substitutions(test, shell)
        return None
    return _Test(shell, items, disk, is_double=bracket == "[[").evaluate(words)


def _words_of(enclosed: Node) -> list[_SourceWord]:
    """Return the words between two brackets, as a flat list.

    Tree-sitter's expression tree is not used, because it gets the precedence of ``!`` and ``-a`` wrong.
    """
    words = []
    nodes = _flattened(enclosed.children[1:-1])
    # `&&` and `||` need no spaces around them, so they must not be joined with the adjacent nodes into one word.
    for _, group in groupby(nodes, lambda node: node.type in ("&&", "||")):
        words += syntax.adjacent([*group])
    return words


def _flattened(nodes: Sequence[Node]) -> Iterator[Node]:
    for node in nodes:
        if node.type in ("binary_expression", "unary_expression"):
            yield from _flattened(node.children)
        else:
            yield node


@dataclass(frozen=True)
class _Test:
    """Evaluates one test, to None if the result is unknown. ``is_double`` is true for ``[[ … ]]``."""

    shell: Shell
    items: Items
    disk: Disk
    is_double: bool

    def evaluate(self, words: list[_SourceWord]) -> bool | None:
        texts = ["".join(map(text_of, word)) for word in words]
        or_operator, and_operator = ("||", "&&") if self.is_double else ("-o", "-a")
        # Split at "or" first, since it has the lowest precedence. One true side decides an "or", and one false side
        # decides an "and", even if the other side is unknown.
        for operator, decisive in ((or_operator, True), (and_operator, False)):
            if operator in texts:
                index = texts.index(operator)
                sides = self.evaluate(words[:index]), self.evaluate(words[index + 1 :])
                if decisive in sides:
                    return decisive
                return None if None in sides else not decisive
        match texts:
            case ["!", *_]:
                return negation(self.evaluate(words[1:]))
            case [_] if words[0][0].type == "parenthesized_expression" and len(words[0]) == 1:
                return self.evaluate(_words_of(words[0][0]))
            case [_, "=" | "==" | "!=" | "=~" as operator, _]:
                return self._compare(words[0], operator, words[2])
        for word in words:
            expansion.value(word, self.shell)  # called only to simulate the word's command substitutions
        return None

    def _compare(self, left: _SourceWord, operator: str, right: _SourceWord) -> bool | None:
        item = expansion.value(left, self.shell)
        if operator == "=~":
            matches = self._search(item or "", right)
        elif self.is_double:
            matches = expansion.matches_pattern(item or "", right, self.shell)
        else:
            other = expansion.value(right, self.shell)
            matches = None if other is None else item == other
        if item not in self.items:
            return None
        return negation(matches) if operator == "!=" else matches

    def _search(self, item: str, expression: _SourceWord) -> bool | None:
        pattern = expansion.regular_expression(expression, self.shell)
        if pattern is None or not self.is_double or len(item) > _MAX_MATCHED_CHARACTERS:
            return None
        try:
            return Regex(pattern, self.disk.check_time, extended=True).occurs_in(item)
        except Unsupported, OutOfTime:
            return None


def negation(succeeds: bool | None) -> bool | None:
    """Apply the shell's ``!``. An unknown result (None) stays unknown."""
    return None if succeeds is None else not succeeds


def chosen_case(statement: Node, shell: Shell, items: Items) -> list[Node] | None:
    """Return the statements that a ``case`` runs, or None if they are unknown."""
    subject = statement.children_by_field_name("value")
    falls_through = ";&" in text_of(statement)
    if statement.has_error or falls_through or not subject:
        return None
    # Give up if the subject may contain a command substitution. The caller simulates those.
    if not {*text_of(subject[0])}.isdisjoint("(`"):
        return None
    item = expansion.value(subject, shell)
    if item is None or item not in items:
        return None
    for branch in statement.named_children:
        patterns = branch.children_by_field_name("value") if branch.type == "case_item" else []
        for pattern in syntax.adjacent(patterns):
            fits = expansion.matches_pattern(item, pattern, shell)
            if fits is None:
                return None
            if fits:
                return [part for part in branch.children if part not in patterns]
    return []
