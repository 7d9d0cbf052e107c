"""Extract the definitions, imports and uses of names from a Python `ast` tree.

The entry points are `declarations` and `uses`. The `symbols` module documents their results. In this file, ``owner`` is
the name of the class that a definition is in, or '' at module level.
"""

import ast
import builtins
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from synapse_git.languages.symbols import CallArguments, Declarations, Definition, Form, Import, Signature, Use

_Function = ast.FunctionDef | ast.AsyncFunctionDef
_LocalScope = _Function | ast.Lambda | ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp
_Imports = ast.Import | ast.ImportFrom

_BUILTINS = frozenset(dir(builtins))
_WORD = re.compile(rb"[\w\x80-\xff]+")
_SELF = ("self", "cls")
# Base classes that add no members of interest.
_EMPTY_BASES = ("object", "ABC", "Generic", "Protocol")
# These decorators keep a function's parameters. Any other decorator may change them.
_PLAIN_DECORATORS = re.compile(r"(\w+\.)?(staticmethod|classmethod|cache|lru_cache|contextmanager|abstractmethod)\b.*")
# With these decorators, it is normal to define the same name several times.
_REPEATING_DECORATORS = re.compile(r"overload|dispatch|\.(register|setter|getter|deleter)\b")
_FIRST_PARAMETER = re.compile(r"^\w+(: [^,\[]+)?(, /)?(, |$)")
_CATCHES_MISSING_NAME = re.compile(r"\b(Import|ModuleNotFound|Attribute|Name)Error\b")
# Code that can create any module-level name at run time.
_DYNAMIC_NAMES = re.compile(rb"\bglobals\(\)(\[|\.update)|\bsys\.modules\[__name__\]")

# Each name that a scope binds, with its import. The value is None if anything else binds the name.
_Bindings = Mapping[str, Import | None]


def declarations(tree: ast.Module, content: bytes) -> Declarations:
    """Return what the module defines and imports."""
    lines = content.split(b"\n")
    definitions = [*_definitions(tree, "", lines)]
    imports = set[Import]()
    for node in _statements(tree):
        if isinstance(node, _Imports):
            imports.update(_imported(node, alias) for alias in node.names)
        elif isinstance(node, ast.Global):
            definitions += [_definition(name, node, node, "", lines) for name in node.names]
    has_getattr = any(definition.name == "__getattr__" and not definition.owner for definition in definitions)
    getattr_names = _names_from_getattr(tree)
    return Declarations(
        tuple(definitions),
        frozenset(imports),
        has_every_name=bool(_DYNAMIC_NAMES.search(content)),
        has_unknown_exports=has_getattr and not getattr_names,
        wildcards=frozenset(source.module for source in imports if source.name == "*"),
        implicit=frozenset(getattr_names),
    )


def _names_from_getattr(tree: ast.Module) -> set[str]:
    """Return the names that the module's ``__getattr__`` supplies, or an empty set if we cannot list them all.

    We can list them if the function compares its argument with literal names, and ends by raising an exception.
    """
    names = set[str]()
    for function in tree.body:
        if not isinstance(function, ast.FunctionDef) or function.name != "__getattr__":
            continue
        if not isinstance(function.body[-1], ast.Raise):
            return set()
        waiting = [*function.body]
        while waiting:
            statement = waiting.pop()
            if isinstance(statement, ast.If) and (listed := _compared_strings(statement.test)):
                names.update(listed)
                waiting += statement.orelse
            elif not isinstance(statement, _Imports | ast.Expr | ast.Raise):
                return set()
    return names


def _compared_strings(test: ast.expr) -> list[str]:
    """Return the strings in a test such as ``name == "a"`` or ``name in ("a", "b")``."""
    match test:
        case ast.Compare(left=ast.Name(), ops=[ast.Eq() | ast.In()], comparators=[right]):
            entries = getattr(right, "elts", [right])
            if all(isinstance(entry, ast.Constant) for entry in entries):
                return [str(ast.literal_eval(entry)) for entry in entries]
    return []


def _statements(tree: ast.Module) -> Iterator[ast.AST]:
    """Yield the statements at any depth. This is much faster than `ast.walk`, which also visits all expressions."""
    waiting: list[ast.AST] = [tree]
    while waiting:
        node = waiting.pop()
        yield node
        for field in ("body", "orelse", "finalbody", "handlers", "cases"):
            waiting += getattr(node, field, ())


def _in_scope(scope: ast.Module | ast.ClassDef) -> Iterator[tuple[ast.AST, ast.stmt]]:
    """Yield the nodes of a module or class, each with its outermost statement. Do not enter inner scopes."""
    for statement in scope.body:
        waiting: list[ast.AST] = [statement]
        while waiting:
            node = waiting.pop()
            yield node, statement
            if not isinstance(node, _LocalScope | ast.ClassDef):
                waiting += ast.iter_child_nodes(node)


def _definitions(scope: ast.Module | ast.ClassDef, owner: str, lines: Sequence[bytes]) -> Iterator[Definition]:
    """Yield the definitions in a module or class, and the members of the classes in it."""
    for node, statement in _in_scope(scope):
        if isinstance(node, _Imports):
            for alias in node.names:
                source = _imported(node, alias)
                definition = _definition(source.alias, alias, node, owner, lines)
                yield definition._replace(is_import=True, source=source)
        elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            must_be_unique = not owner and isinstance(statement, ast.Assign | ast.AnnAssign)
            definition = _definition(node.id, node, statement, owner, lines)
            # Two definitions with the same `identity` are duplicates, and '' allows repeats. `may_be_copied` means that
            # an exact copy of the statement is harmless.
            yield definition._replace(identity=node.id if must_be_unique else "", may_be_copied=True)
        elif isinstance(node, _Function | ast.ClassDef):
            may_repeat = any(_REPEATING_DECORATORS.search(_text(decorator)) for decorator in node.decorator_list)
            must_be_unique = not owner and node is statement and not may_repeat
            definition = _definition(node.name, node, node, owner, lines)._replace(bases=_bases(node))
            yield definition._replace(identity=node.name if must_be_unique else "", signature=_signature(node, owner))
            if isinstance(node, ast.ClassDef):
                yield from _definitions(node, node.name, lines)
            elif owner:
                yield from _attributes(node, owner, lines)


def _bases(node: _Function | ast.ClassDef) -> tuple[str, ...]:
    if not isinstance(node, ast.ClassDef):
        return ()
    names = (_text(base).partition("[")[0] for base in node.bases)
    return tuple(name for name in names if name.rpartition(".")[2] not in _EMPTY_BASES)


def _attributes(method: _Function, owner: str, lines: Sequence[bytes]) -> Iterator[Definition]:
    """Yield the attributes that a method assigns, as in ``self.total = 0``."""
    for statement in _statements(ast.Module(method.body, [])):
        if not isinstance(statement, ast.Assign | ast.AnnAssign):
            continue
        for target in statement.targets if isinstance(statement, ast.Assign) else [statement.target]:
            for node in ast.walk(target):
                if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store) and _is_self(node.value):
                    yield _definition(node.attr, node, statement, owner, lines)


def _definition(
    name: str, node: ast.stmt | ast.expr | ast.alias, statement: ast.stmt, owner: str, lines: Sequence[bytes]
) -> Definition:
    row = node.lineno - 1
    line = lines[row] if row < len(lines) else b""
    words = _WORD.finditer(line, node.col_offset)
    column = next((word.start() for word in words if word[0] == name.encode()), node.col_offset)
    rows = range(statement.lineno - 1, statement.end_lineno or statement.lineno)
    return Definition(name, row, column, rows, owner, is_importable=not owner)


def _signature(node: _Function | ast.ClassDef, owner: str) -> Signature | None:
    """Return the signature of a function, or of a class's constructor. Return None if we cannot be sure of it."""
    decorators = [_text(decorator) for decorator in node.decorator_list]
    if not all(map(_PLAIN_DECORATORS.fullmatch, decorators)):
        return None
    if isinstance(node, ast.ClassDef):
        constructors = [one for one in node.body if isinstance(one, _Function) and one.name in ("__init__", "__new__")]
        signature = _signature(constructors[0], node.name) if len(constructors) == 1 and not node.keywords else None
        return signature._replace(text=_FIRST_PARAMETER.sub("", signature.text)) if signature else None
    parameters = node.args
    positional = [parameter.arg for parameter in (*parameters.posonlyargs, *parameters.args)]
    required = set(positional[: len(positional) - len(parameters.defaults)])
    required |= {
        one.arg for one, default in zip(parameters.kwonlyargs, parameters.kw_defaults, strict=True) if default is None
    }
    named = {parameter.arg for parameter in (*parameters.args, *parameters.kwonlyargs)}
    if owner and positional and "staticmethod" not in decorators:
        instance = positional.pop(0)
        required.discard(instance)
        named.discard(instance)
    has_stars = parameters.vararg is not None, parameters.kwarg is not None
    return Signature(tuple(positional), frozenset(named), frozenset(required), *has_stars, _text(parameters))


def _imported(statement: _Imports, alias: ast.alias) -> Import:
    """Return the `Import` for one name in an import statement."""
    if isinstance(statement, ast.ImportFrom):
        return Import(alias.asname or alias.name, origin(statement), alias.name)
    if alias.asname:
        return Import(alias.asname, alias.name)
    package = alias.name.partition(".")[0]
    return Import(package, package)


def origin(statement: ast.ImportFrom) -> str:
    """Return the module that the statement imports from, with its leading dots."""
    return "." * statement.level + (statement.module or "")


def _joined(module: str, name: str) -> str:
    return f"{module}.{name}" if name and not module.endswith(".") else module + name


def _text(node: ast.AST) -> str:
    """Return the code of ``node``, or '' if it is nested too deeply or has a literal that `ast` cannot write."""
    try:
        return ast.unparse(node)
    except RecursionError, ValueError:
        return ""


def _is_self(node: ast.AST) -> bool:
    return isinstance(node, ast.Name) and node.id in _SELF


# ---- uses ----


class _Scope(NamedTuple):
    """The names that are visible at a node.

    Attributes:
        outer: the names that the module binds.
        inner: the names that the enclosing function or class binds. For a function, this includes the names in its
            nested scopes.
    """

    outer: _Bindings
    inner: _Bindings
    is_function: bool = False

    def import_of(self, name: str) -> Import | None:
        return self.inner[name] if name in self.inner else self.outer.get(name)


def uses(tree: ast.Module, names: Collection[str]) -> list[Use]:
    """Return the uses of ``names`` in the module.

    The body of a ``try`` is skipped if it handles the error for a missing name, such as ``ImportError``.
    """
    found: list[Use] = []
    calls: dict[ast.AST, CallArguments | None] = {}
    stack: list[tuple[ast.AST, _Scope]] = [(tree, _Scope(_bindings(node for node, _ in _in_scope(tree)), {}))]
    while stack:
        node, scope = stack.pop()
        if isinstance(node, ast.Call):
            calls[node.func] = _call(node)
        for use in _uses_at(node, scope):
            # `word` is the name as it is written here, which may be an import's alias.
            if use.name in names or use.word in names:
                found.append(use._replace(call=calls.get(node)))
        if isinstance(node, _LocalScope) and not scope.is_function:
            scope = _Scope(scope.outer, _local_bindings(node), is_function=True)
        elif isinstance(node, ast.ClassDef) and not scope.is_function:
            scope = _Scope(scope.outer, _bindings(inner for inner, _ in _in_scope(node)))
        guarded = node.body if isinstance(node, ast.Try) and _expects_missing_name(node) else []
        stack += [(child, scope) for child in ast.iter_child_nodes(node) if child not in guarded]
    return found


def _expects_missing_name(statement: ast.Try) -> bool:
    return any(handler.type and _CATCHES_MISSING_NAME.search(_text(handler.type)) for handler in statement.handlers)


def _local_bindings(function: ast.AST) -> _Bindings:
    """Return the names that are bound anywhere in the function, except for those declared ``global``."""
    nodes = [*ast.walk(function)][1:]
    global_names = {*node.names for node in nodes if isinstance(node, ast.Global)}
    return {name: source for name, source in _bindings(nodes).items() if name not in global_names}


def _bindings(nodes: Iterable[ast.AST]) -> _Bindings:
    """Map each name that ``nodes`` bind to its import, or to None if anything else binds the name."""
    bindings: dict[str, Import | None] = {}
    for node in nodes:
        match node:
            case ast.Import() | ast.ImportFrom():
                for alias in node.names:
                    source = _imported(node, alias)
                    bindings[source.alias] = source if bindings.get(source.alias, source) == source else None
            case ast.Name(id=name, ctx=ast.Store()) | ast.arg(arg=name) | ast.ClassDef(name=name):
                bindings[name] = None
            case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name):
                bindings[name] = None
            case ast.ExceptHandler(name=str(name)) | ast.MatchAs(name=str(name)) | ast.MatchStar(name=str(name)):
                bindings[name] = None
    return bindings


def _call(node: ast.Call) -> CallArguments | None:
    """Return the call's arguments, or None if ``*`` or ``**`` makes them impossible to count."""
    keywords = [keyword.arg for keyword in node.keywords]
    if None in keywords or any(isinstance(argument, ast.Starred) for argument in node.args):
        return None
    return CallArguments(len(node.args), frozenset(filter(None, keywords)))


def _uses_at(node: ast.AST, scope: _Scope) -> Iterator[Use]:
    match node:
        case ast.Name(id=name, ctx=ast.Load()):
            if source := scope.import_of(name):
                yield Use(source.name or name, node.lineno - 1, Form.PLAIN, source.module, source)
            elif name not in scope.inner and name not in _BUILTINS:
                yield Use(name, node.lineno - 1, Form.PLAIN)
        case ast.Attribute(ctx=ast.Load()):
            yield from _member_use(node, scope)
        case ast.Import():
            for alias in node.names:
                yield Use(alias.name.rpartition(".")[2], alias.lineno - 1, Form.LOADED, alias.name)
        case ast.ImportFrom():
            module = origin(node)
            yield Use(module.rpartition(".")[2], node.lineno - 1, Form.LOADED, module)
            for alias in node.names:
                yield Use(alias.name, alias.lineno - 1, Form.IMPORTED, module)
                yield Use(alias.name, alias.lineno - 1, Form.LOADED, _joined(module, alias.name))


def _member_use(node: ast.Attribute, scope: _Scope) -> Iterator[Use]:
    """Yield a use if the attribute is read from ``self``, ``cls`` or an imported name, as in ``os.path.join``."""
    row = (node.end_lineno or 1) - 1
    if _is_self(node.value):
        # `OWN` is the form `self.name`.
        yield Use(node.attr, row, Form.OWN)
        return
    head, between = node.value, list[str]()
    while isinstance(head, ast.Attribute):
        between.insert(0, head.attr)
        head = head.value
    if isinstance(head, ast.Name) and (source := scope.import_of(head.id)):
        module = ".".join([_joined(source.module, source.name), *between])
        yield Use(node.attr, row, Form.QUALIFIED, module, source)
