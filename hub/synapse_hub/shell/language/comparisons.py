"""Decide the tests by which a loop picks among listed items, such as ``[ "$w" != "$main" ]`` and ``case $w in``.

Only an item of a listing or a wildcard is compared. Other values may be made up, as that of ``mktemp`` is.
"""

from __future__ import annotations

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
    """The texts that may be compared: the ``listed`` ones, and parts of those that loops are at, such as a basename."""

    listed: Container[str]
    current: Sequence[str]

    def __contains__(self, text: object) -> bool:
        return isinstance(text, str) and (text in self.listed or self.is_current(text))

    def is_current(self, text: str) -> bool:
        """Is ``text`` a part of the item that a loop is at?"""
        return bool(text) and any(text in item for item in self.current)


def holds(test: Node, shell: Shell, items: Items, disk: Disk) -> bool | None:
    """Evaluate a ``[ … ]`` or ``[[ … ]]`` that has an operator, and run its substitutions. None if it is unknown."""
    bracket = test.children[0].type
    words = _words_of(test)
    if test.has_error or bracket not in ("[", "[[") or len(words) > _MAX_WORDS:
        expansion.run_substitutions(test, shell)
        return None
    return _Test(shell, items, disk, is_double=bracket == "[[").evaluate(words)


def _words_of(enclosed: Node) -> list[_SourceWord]:
    """The words between two brackets. Tree-sitter's own grouping gets the precedence of ``!`` and ``-a`` wrong."""
    words = []
    nodes = _flattened(enclosed.children[1:-1])
    for _, group in groupby(nodes, lambda node: node.type in ("&&", "||")):  # these need no space around them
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
    """Evaluates the words of one test, to None where that is unknown. ``is_double``: it is a ``[[ … ]]``."""

    shell: Shell
    items: Items
    disk: Disk
    is_double: bool

    def evaluate(self, words: list[_SourceWord]) -> bool | None:
        texts = ["".join(map(text_of, word)) for word in words]
        either, both = ("||", "&&") if self.is_double else ("-o", "-a")
        for operator, decisive in ((either, True), (both, False)):
            if operator in texts:
                at = texts.index(operator)
                sides = self.evaluate(words[:at]), self.evaluate(words[at + 1 :])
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
            expansion.value(word, self.shell)  # runs its substitutions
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
        except (Unsupported, OutOfTime):
            return None


def negation(succeeds: bool | None) -> bool | None:
    """Apply the shell's ``!``. What is unknown stays so."""
    return None if succeeds is None else not succeeds


def chosen_case(statement: Node, shell: Shell, items: Items) -> list[Node] | None:
    """The statements that a ``case`` runs. None if they are unknown."""
    subject = statement.children_by_field_name("value")
    falls_through = ";&" in text_of(statement)
    if statement.has_error or falls_through or not subject:
        return None
    if not {*text_of(subject[0])}.isdisjoint("(`"):  # the caller runs substitutions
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
