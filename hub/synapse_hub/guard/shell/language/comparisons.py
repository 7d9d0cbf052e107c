"""Decide the tests by which a loop picks among listed items, such as ``[ "$w" != "$main" ]`` and ``case $w in``.

Only an item of a listing or a wildcard is compared. Other values may be made up, as that of ``mktemp`` is.
"""

from __future__ import annotations

from collections.abc import Container

from tree_sitter import Node

from synapse_hub.guard.shell.language import expansion, syntax
from synapse_hub.guard.shell.language.expansion import Shell
from synapse_hub.guard.shell.language.syntax import text_of


def holds(test: Node, shell: Shell, items: Container[str]) -> bool | None:
    """Evaluate a ``[ … ]`` or ``[[ … ]]`` that has an operator, and run its substitutions. None if it is unknown."""
    comparison = test.named_children[0]
    operator = text_of(comparison.child_by_field_name("operator"))
    left, right = comparison.children_by_field_name("left"), comparison.children_by_field_name("right")
    are_words = all(len(syntax.adjacent(side)) == 1 for side in (left, right))
    is_nested = any(part.type.endswith("_expression") for part in (*left, *right))
    if test.has_error or operator not in ("=", "==", "!=") or not are_words or is_nested:
        expansion.run_substitutions(test, shell)
        return None
    item = expansion.value(left, shell)
    if test.children[0].type == "[[":
        is_equal = expansion.fits(item or "", right, shell)
    else:
        other = expansion.value(right, shell)
        is_equal = None if other is None else item == other
    if item is None or item not in items or is_equal is None:
        return None
    return is_equal == (operator != "!=")


def chosen_case(statement: Node, shell: Shell, items: Container[str]) -> list[Node] | None:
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
            fits = expansion.fits(item, pattern, shell)
            if fits is None:
                return None
            if fits:
                return [part for part in branch.children if part not in patterns]
    return []
