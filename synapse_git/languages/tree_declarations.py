"""Extract the definitions and imports from a tree-sitter tree of JavaScript, TypeScript, Go, Rust or Java.

Start at `read`. The `symbols` module documents the result. In this file, ``owner`` is the name of the class or type
that a member belongs to, or '' for other definitions.
"""

import re
from collections.abc import Iterator

from synapse_git.languages import tree_imports
from synapse_git.languages.symbols import Declarations, Definition, Import
from synapse_git.languages.tree_names import ancestors, is_import, source_of, text_of
from synapse_git.languages.tree_nodes import Node

_TYPES = re.compile(
    r"((abstract_)?class|interface|enum|record|annotation_type|type_alias)_declaration|type_(spec|alias)|"
    r"(struct|enum|union|trait|type)_item"
)
_VALUES = re.compile(
    r"((generator_)?function|method|constructor|field)_declaration|variable_declarator|(const|var)_spec|"
    r"(function|function_signature|const|static|mod)_item|(macro|method|(public_)?field)_definition|"
    r"enum_(variant|constant)|function_signature|internal_module"
)
# TypeScript allows several such declarations with one name. It merges them, or treats them as overloads.
_REPEATABLE = frozenset({"function_signature", "interface_declaration", "internal_module", "enum_declaration"})
# Nothing inside these nodes has a name that other code can use.
_CLOSED = re.compile(
    r"block|statement_block|constructor_body|.*parameters|parameter_list|token_tree|arrow_function|func_literal|"
    r".*_expression|expression_list|object|array|class|(for|for_in|switch)_statement"
)
# Nodes that name a type's bases, such as an `extends` clause.
_HERITAGE = frozenset({"class_heritage", "superclass", "super_interfaces", "extends_interfaces"})
# Nodes that only wrap a list of bases.
_BASE_LISTS = frozenset({"extends_clause", "implements_clause", "type_list"})
_MODULE_EXPORTS = ("exports", "module.exports")
_BUILD_TAG = re.compile(rb"^//(go:build| \+build) ", re.MULTILINE)
_COMMON_JS = re.compile(rb"\bmodule\.exports\b|\bexports\.\w")
# Ways to export in which we cannot see the names, such as `exports[key] = value` or `export = value`.
_EXPORTS_OTHERWISE = re.compile(rb"\bexports\s*[\[,)]|\bexport\s*=")


def read(root: Node, family: str) -> Declarations:
    """Return what the file defines and imports. ``family`` is a result of `parsers.family`, such as "Go"."""
    definitions, imports = list[Definition](), tree_imports.Imports()
    content = root.text
    has_unknown_exports = family == "JavaScript" and bool(_EXPORTS_OTHERWISE.search(content))
    package, implicit = "", set[str]()
    if family == "JavaScript" and _COMMON_JS.search(content):
        # A CommonJS module can be imported as a default export, although no line defines one.
        implicit.add("default")
    stack = [(child, "", True) for child in root.named_children]
    while stack:
        node, owner, is_top = stack.pop()
        if node.type in ("package_clause", "package_declaration"):
            package = text_of(node.named_children[-1])
        # A macro may define any of the names among its arguments.
        elif node.type == "macro_invocation":
            implicit.update(re.findall(r"\w+", text_of(node.children[-1])))
        elif node.type == "assignment_expression":
            definitions += _assigned(node)
            has_unknown_exports |= _replaces_exports(node)
            stack += [(value, owner, False) for value in node.children_by_field_name("right")]
        elif not _CLOSED.fullmatch(node.type):
            imports.read(node)
            # The scope of a Rust macro does not follow the modules, so we cannot tell where it is visible.
            if node.type == "macro_definition":
                implicit.update(map(text_of, node.children_by_field_name("name")))
            definitions += _defined(node, _receiver(node) or owner, family, is_top=is_top)
            is_top = is_top and node.type not in ("mod_item", "ambient_declaration") and not _has_cfg(node)
            owner = _owner_below(node) or owner
            stack += [(child, owner, is_top) for child in node.named_children if child.raw.child_count]
    definitions += [_imported(node_with_name, source, family) for node_with_name, source in imports.bound]
    return Declarations(
        tuple(definitions),
        frozenset(imports.found),
        has_unknown_exports=has_unknown_exports,
        package=package,
        is_conditional=family == "Go" and bool(_BUILD_TAG.search(content)),
        wildcards=frozenset(imports.wildcards),
        implicit=frozenset(implicit),
    )


def _definition(name: Node, statement: Node, owner: str = "") -> Definition:
    rows = range(statement.start_point[0], statement.end_point[0] + 1)
    return Definition(text_of(name), name.start_point[0], name.start_point[1], rows, owner)


def _defined(node: Node, owner: str, family: str, *, is_top: bool) -> Iterator[Definition]:
    """Yield the definitions that ``node`` itself makes.

    ``is_top`` is false inside an inline module, a ``declare`` block or an item with ``#[cfg]``. Names there are not
    checked for duplicates.
    """
    if node.type == "export_specifier":
        name, alias = node.child_by_field_name("name") or node, node.children[-1]
        source = Import(text_of(alias), source_of(node), text_of(name))
        yield _export(alias, node)._replace(source=source)
    elif node.type == "namespace_export":
        yield _export(node.children[-1], node)
    elif node.type == "export_statement":
        yield from (_export(child, node) for child in node.children if child.type == "default")
    elif node.type == "import_alias":
        yield _definition(node.named_children[0], node)._replace(is_importable=_is_exported(node))
    if not (_TYPES.fullmatch(node.type) or _VALUES.fullmatch(node.type)):
        return
    is_importable = not owner and _is_exported(node)
    for field in node.children_by_field_name("name") or node.children_by_field_name("property"):
        for name in _identifiers(field):
            definition = _definition(name, node, owner)._replace(bases=tuple(_bases(node)))
            identity = _identity(node, definition, family) if is_top and not _has_cfg(node) else ""
            # `is_required` means that the value is a `require(…)` or `import(…)`. It does not mean mandatory.
            is_required = tree_imports.is_required(node)
            yield definition._replace(is_importable=is_importable, is_import=is_required, identity=identity)


def _export(name: Node, statement: Node) -> Definition:
    return _definition(name, statement)._replace(is_importable=True, is_export_only=True)


def _imported(name_node: Node, source: Import, family: str) -> Definition:
    """Return the definition that an import makes by binding a name at ``name_node``."""
    statement = name_node.enclosing(is_import) or name_node
    is_top = not name_node.enclosing(tree_imports.is_inline_module) and not _has_cfg(statement)
    identity = ""
    if family == "JavaScript":
        # The `identity` is a key for finding duplicates. This one equals the key that `_identity` gives a top-level
        # value of that name.
        identity = f".{source.alias}"
    elif family == "Rust" and is_top:
        # Two imports may bind the same name, such as a trait and a macro. Only the same path twice is a duplicate.
        identity = f"use {source.module}.{source.name} as {source.alias}"
    definition = _definition(name_node, name_node)
    return definition._replace(name=source.alias, is_import=True, identity=identity, source=source)


def _bases(node: Node) -> Iterator[str]:
    """Yield the types from which ``node`` gets further members. For a Rust member, yield its trait."""
    if node.parent and node.parent.type == "declaration_list" and node.parent.parent:
        yield from map(text_of, node.parent.parent.children_by_field_name("trait"))
    # The compiler adds members to records and enums, and Lombok adds some to classes. A made-up base stands for those
    # members.
    if node.type in ("record_declaration", "enum_declaration"):
        yield node.type
    if node.type == "class_declaration" and _uses_lombok(node):
        yield "lombok"
    waiting = [child for child in node.named_children if child.type in _HERITAGE]
    if node.type == "type_spec":
        waiting += _embedded(node)
    while waiting:
        base = waiting.pop()
        if base.type in _HERITAGE | _BASE_LISTS:
            waiting += base.named_children
        elif base.type != "type_arguments":
            yield re.split(r"[<\[]", text_of(base))[0]


def _uses_lombok(declaration: Node) -> bool:
    """Return true if the Java file uses Lombok, a library that generates members such as getters."""
    root = [*ancestors(declaration)][-1]
    return b"lombok." in root.text


def _embedded(spec: Node) -> Iterator[Node]:
    """Yield the types that a Go struct embeds."""
    for struct in spec.children_by_field_name("type"):
        for field in struct.named_children[0].named_children if struct.type == "struct_type" else ():
            if not field.child_by_field_name("name"):
                yield from field.children_by_field_name("type")


def _identifiers(name: Node) -> Iterator[Node]:
    """Yield ``name`` if it is an identifier, or the identifiers that it binds if it is a destructuring pattern."""
    if name.type.endswith(("identifier", "identifier_pattern")):
        yield name
    elif name.type.endswith("_pattern"):
        bound = name.children_by_field_name("value") or name.children_by_field_name("left") or name.named_children
        for child in bound:
            yield from _identifiers(child)


def _identity(node: Node, definition: Definition, family: str) -> str:
    """Return a key that is equal for two definitions that cannot coexist, or '' if this one may be repeated."""
    name = f"{definition.owner}.{definition.name}"
    match family:
        case "Java":
            # Every name is inside a class, and overloaded methods differ by the types of their parameters.
            scopes = [text_of(scope) for above in ancestors(node) for scope in above.children_by_field_name("name")]
            name = ".".join([*reversed(scopes), definition.name])
            parameters = node.child_by_field_name("parameters")
            if parameters is None:
                return name
            types = [
                text_of(parameter.child_by_field_name("type") or parameter) for parameter in parameters.named_children
            ]
            return f"{name}({','.join(types)})"
        case "Go":
            return "" if name == ".init" or node.type == "field_declaration" else name
    if definition.owner or node.type in _REPEATABLE or node.type == "macro_definition":
        return ""
    if tree_imports.is_required(node) and node.parent and node.parent.type == "variable_declaration":
        return ""  # `var fs = require("fs")` may be repeated
    # A type may have the same name as a value, so it gets a different key.
    is_only_type = bool(_TYPES.fullmatch(node.type) or node.type == "mod_item") and "class" not in node.type
    return f"type {name}" if is_only_type else name


def _has_cfg(node: Node) -> bool:
    """Return true if ``node`` is a Rust item with a ``#[cfg]`` attribute, which is compiled only under a condition."""
    above = node.prev_sibling if node.type.endswith(("_item", "use_declaration")) else None
    while above and above.type in ("attribute_item", "line_comment", "block_comment"):
        if text_of(above).startswith("#[cfg"):
            return True
        above = above.prev_sibling
    return False


def _is_exported(node: Node) -> bool:
    """Return true if the declaration is exported by name. ``export default`` does not count."""
    statement = node.parent
    while statement and statement.type in ("lexical_declaration", "variable_declaration", "ambient_declaration"):
        statement = statement.parent
    if statement is None or statement.type != "export_statement":
        return False
    return not any(child.type == "default" for child in statement.children)


def _owner_below(node: Node) -> str:
    """Return the name of the type whose members are inside ``node``, or '' if there is none."""
    if node.type == "impl_item":
        return _type_name(node.child_by_field_name("type"))
    return _type_name(node.child_by_field_name("name")) if _TYPES.fullmatch(node.type) else ""


def _receiver(node: Node) -> str:
    """Return the name of the receiver's type if ``node`` is a Go method, and otherwise ''."""
    receiver = node.child_by_field_name("receiver")
    if receiver is None or not receiver.named_children:
        return ""
    return _type_name(receiver.named_children[0].child_by_field_name("type"))


def _type_name(node: Node | None) -> str:
    word = re.search(r"\w+", text_of(node)) if node else None
    return word[0] if word else ""


# ---- JavaScript defines members and exports by assigning to them ----


def _assigned(assignment: Node) -> Iterator[Definition]:
    """Yield the exports or the member that an assignment defines, as in ``exports.total = 1``."""
    target, value = assignment.child_by_field_name("left"), assignment.child_by_field_name("right")
    if target is None or value is None:
        return
    if text_of(target) in _MODULE_EXPORTS:
        for entry in value.named_children if value.type == "object" else ():
            key = entry.child_by_field_name("key") or entry.child_by_field_name("name") or entry
            if key.type.endswith("identifier"):
                yield _export(key, entry)
    elif (target_object := target.child_by_field_name("object")) and (name := target.child_by_field_name("property")):
        if text_of(target_object) in _MODULE_EXPORTS:
            yield _export(name, assignment)
        else:
            yield _definition(name, assignment, _type_name(target_object))


def _replaces_exports(assignment: Node) -> bool:
    """Return true if the assignment sets ``module.exports`` or ``exports`` to anything but a plain list of names."""
    target, value = assignment.child_by_field_name("left"), assignment.child_by_field_name("right")
    if target is None or value is None or text_of(target) not in _MODULE_EXPORTS:
        return False
    if value.type != "object":
        return True
    keys = [entry.child_by_field_name("key") or entry for entry in value.named_children]
    return any(key.type in ("spread_element", "string", "computed_property_name") for key in keys)
