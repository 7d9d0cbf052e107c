"""Find the occurrences of given names in a Python `ast` tree. Start at `mentions`.

Each occurrence yields one or more `Mention`s, which have the name's `Role` (such as defined, used or imported) and its
scope. A keyword argument is named together with its function, as in "timeout= of fetch". Rows count from 0.

``BINDS`` defines a name for this file, and ``OFFERS`` defines it for other files or as a member. ``USES`` reads a plain
name, and ``REACHES`` reads a member or passes a keyword. ``IMPORTS`` takes a name from a module, and ``LOADS`` names an
imported module.
"""

import ast
import re
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_git.languages import python_symbols
from synapse_git.languages.source import Mention, Role, Scopes

Comprehension = ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp
_Function = ast.FunctionDef | ast.AsyncFunctionDef
_Nameless = ast.Constant | ast.expr_context | ast.operator | ast.cmpop


class _Nesting(NamedTuple):
    """The scopes around a node.

    Attributes:
        scopes: the scopes whose variables the node can see.
        inherited: the scopes that a function defined here can see. A class body is not among them.
        of_statement: ``scopes`` without comprehensions. This is where ``:=`` binds its name.
        is_local: true if the node is inside a function or a comprehension.
    """

    scopes: Scopes = ()
    inherited: Scopes = ()
    of_statement: Scopes = ()
    is_local: bool = False

    def inside(self, node: ast.stmt | ast.expr) -> _Nesting:
        """Return the nesting inside the class, function or comprehension ``node``."""
        scopes = (*self.inherited, (node.lineno - 1, node.col_offset))
        if isinstance(node, ast.ClassDef):
            return _Nesting(scopes, self.inherited, scopes, self.is_local)
        if isinstance(node, Comprehension):
            return _Nesting(scopes, scopes, self.of_statement, is_local=True)
        return _Nesting(scopes, scopes, scopes, is_local=True)


def mentions(tree: ast.Module, names: set[str], rows: Sequence[int]) -> list[Mention]:
    """Return the occurrences of ``names`` in the tree.

    ``rows`` is the sorted list of the rows that contain one of the names. Statements on other rows are skipped.
    """
    found = []
    scope_declarations: dict[tuple[str, Scopes], ast.stmt] = {}
    stack: list[tuple[ast.AST, _Nesting]] = [(tree, _Nesting())]
    while stack:
        node, nesting = stack.pop()
        if isinstance(node, ast.stmt) and not _has_any_row(node, rows):
            continue
        if isinstance(node, ast.Global | ast.Nonlocal):
            for name in node.names:
                scope_declarations[name, nesting.scopes] = node
        for mention in (*_mentions_at(node, is_local=nesting.is_local), *_quoted_uses(node)):
            if mention.name.partition("=")[0] in names:
                found.append(mention._replace(scopes=nesting.scopes))
        if not isinstance(node, ast.Name | ast.arg):
            stack += _children(node, nesting)
    return [_as_declared(mention, scope_declarations.get((mention.name, mention.scopes))) for mention in found]


def _has_any_row(statement: ast.stmt, rows: Sequence[int]) -> bool:
    """Return true if the statement, with its decorators, spans one of the sorted ``rows``."""
    first = (getattr(statement, "decorator_list", None) or [statement])[0]
    at = bisect_left(rows, first.lineno - 1)
    return at < len(rows) and rows[at] < (statement.end_lineno or statement.lineno)


def _as_declared(mention: Mention, declaration: ast.stmt | None) -> Mention:
    """Adjust a mention for the ``global`` or ``nonlocal`` statement that names it, if there is one.

    After such a statement, an assignment does not create a local variable.
    """
    if declaration is None or mention.role is not Role.BINDS:
        return mention
    if isinstance(declaration, ast.Global):
        return mention._replace(scopes=())
    return mention._replace(role=Role.USES)


def _children(node: ast.AST, outer: _Nesting) -> Iterator[tuple[ast.AST, _Nesting]]:
    """Yield each child of ``node``, with the scopes in which Python evaluates that child."""
    if isinstance(node, _Function | ast.Lambda | ast.ClassDef):
        yield from _parts_of_definition(node, outer)
    elif isinstance(node, Comprehension):
        first, inner = node.generators[0], outer.inside(node)
        yield first.iter, outer
        for child in (first.target, *first.ifs, *ast.iter_child_nodes(node)):
            if child is not first:
                yield child, inner
    elif isinstance(node, ast.NamedExpr):
        yield node.target, outer._replace(scopes=outer.of_statement)
        yield node.value, outer
    elif isinstance(node, ast.AugAssign) and isinstance(node.target, ast.Name):
        # The target of `x += 1` is skipped, because `_mentions_at` has already reported it as a use.
        yield node.value, outer
    else:
        for child in ast.iter_child_nodes(node):
            # These nodes contain no names. They are a large part of the tree, so skipping them saves time.
            if not isinstance(child, _Nameless):
                yield child, outer


def _parts_of_definition(
    node: _Function | ast.Lambda | ast.ClassDef, outer: _Nesting
) -> Iterator[tuple[ast.AST, _Nesting]]:
    """Yield the parts of a function or class, each with its scopes.

    Only the body and the parameters are in the inner scope. Decorators, bases, defaults and annotations are evaluated
    outside.
    """
    inner = outer.inside(node)
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.arguments):
            for part in ast.iter_child_nodes(child):
                yield part, inner if isinstance(part, ast.arg) else outer
                if isinstance(part, ast.arg) and part.annotation:
                    yield part.annotation, outer
        elif isinstance(child, ast.stmt) or isinstance(node, ast.Lambda):
            yield child, inner
        else:
            yield child, outer


def _mentions_at(node: ast.AST, *, is_local: bool) -> Iterator[Mention]:
    row = getattr(node, "lineno", 1) - 1
    match node:
        case ast.Name(id=name, ctx=ast.Load() | ast.Del()) | ast.AugAssign(target=ast.Name(id=name)):
            yield Mention(name, Role.USES, row)
        case ast.ClassDef(name=name):
            yield from _definition(name, row, is_local=is_local)
            yield from _constructor_parameters(node)
        case ast.Name(id=name):
            yield from _definition(name, row, is_local=is_local)
        case ast.FunctionDef() | ast.AsyncFunctionDef():
            yield from _definition(node.name, row, is_local=is_local)
            yield from _keyword_parameters(node, node.name)
        case ast.arg(arg=name) | ast.ExceptHandler(name=str(name)) | ast.MatchAs(name=str(name)):
            yield Mention(name, Role.BINDS, row)
        case ast.Attribute(attr=name, ctx=context):
            yield from _member(node, name, is_read=isinstance(context, ast.Load))
        case ast.Call(func=ast.Name(id=function) | ast.Attribute(attr=function)):
            for keyword in node.keywords:
                yield Mention(f"{keyword.arg}= of {function}", Role.REACHES, keyword.lineno - 1)
        case ast.Import() | ast.ImportFrom():
            yield from _imports(node, row)


def _definition(name: str, row: int, *, is_local: bool) -> Iterator[Mention]:
    """Yield the mentions for a definition. Other files can use the name unless it is local."""
    yield Mention(name, Role.BINDS, row)
    if not is_local:
        yield Mention(name, Role.OFFERS, row)


def _member(node: ast.Attribute, name: str, *, is_read: bool) -> Iterator[Mention]:
    row = (node.end_lineno or 1) - 1
    yield Mention(name, Role.REACHES if is_read else Role.OFFERS, row)
    # In `cart.total`, `cart` may be a module from which this takes `total`.
    if is_read and isinstance(node.value, ast.Name):
        yield Mention(name, Role.IMPORTS, row, node.value.id)


def _quoted_uses(node: ast.AST) -> Iterator[Mention]:
    """Yield the names that are quoted in an annotation or in ``__all__``."""
    match node:
        case ast.Assign(targets=[ast.Name(id="__all__")]) | ast.AugAssign(target=ast.Name(id="__all__")):
            yield from _names_in_strings(node.value)
        case ast.arg() | ast.AnnAssign() if node.annotation:
            yield from _names_in_strings(node.annotation)
        case ast.FunctionDef() | ast.AsyncFunctionDef() if node.returns:
            yield from _names_in_strings(node.returns)


def _names_in_strings(node: ast.AST) -> Iterator[Mention]:
    match node:
        case ast.Constant(value=str(text)):
            for name in re.findall(r"""(?<![\w.'"])\w+""", text):
                yield Mention(name, Role.USES, node.lineno - 1)
        case ast.Subscript(value=ast.Name(id=generic) | ast.Attribute(attr=generic)):
            # The strings in `Literal["a"]` and `Annotated[int, "a"]` are values, not names.
            if generic not in ("Literal", "Annotated"):
                yield from _names_in_strings(node.slice)
        case ast.List() | ast.Tuple():
            for element in node.elts:
                yield from _names_in_strings(element)


def _constructor_parameters(definition: ast.ClassDef) -> Iterator[Mention]:
    """Yield the keywords that a call of the class accepts: the parameters of ``__init__``, and dataclass fields."""
    for statement in definition.body:
        match statement:
            case ast.FunctionDef(name="__init__"):
                yield from _keyword_parameters(statement, definition.name)
            case ast.AnnAssign(target=ast.Name(id=field)):
                yield Mention(f"{field}= of {definition.name}", Role.OFFERS, statement.lineno - 1)


def _keyword_parameters(function: _Function, called: str) -> Iterator[Mention]:
    """Yield a mention for each keyword parameter, unless the function accepts any keyword through ``**``.

    Many functions have a parameter such as ``timeout``. To keep those apart, the mention's name includes ``called``,
    the name by which the function is called.
    """
    for parameter in (*function.args.args, *function.args.kwonlyargs):
        if function.args.kwarg is None:
            yield Mention(f"{parameter.arg}= of {called}", Role.OFFERS, parameter.lineno - 1)


def _imports(statement: ast.Import | ast.ImportFrom, row: int) -> Iterator[Mention]:
    origin = (statement.module or "").split(".") if isinstance(statement, ast.ImportFrom) else []
    for part in origin:
        yield Mention(part, Role.LOADS, row)
    for alias in statement.names:
        parts, row = alias.name.split("."), alias.lineno - 1
        yield Mention(alias.asname or parts[0], Role.BINDS, row)
        for part in parts:
            yield Mention(part, Role.LOADS, row)
        if isinstance(statement, ast.ImportFrom):
            spelled = python_symbols.origin(statement)
            yield Mention(alias.name, Role.IMPORTS, row, origin[-1], spelled)
