"""The definitions and imports in a tree-sitter tree of JavaScript, TypeScript, Go, Rust or Java."""

from __future__ import annotations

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
# TypeScript merges these, or takes them for overloads.
_REPEATABLE = frozenset({"function_signature", "interface_declaration", "internal_module", "enum_declaration"})
# Nothing below these nodes has a name that other code can use.
_CLOSED = re.compile(
    r"block|statement_block|constructor_body|.*parameters|parameter_list|token_tree|arrow_function|func_literal|"
    r".*_expression|expression_list|object|array|class|(for|for_in|switch)_statement"
)
_HERITAGE = frozenset({"class_heritage", "superclass", "super_interfaces", "extends_interfaces"})
# Such a node only lists bases.
_BASE_LISTS = frozenset({"extends_clause", "implements_clause", "type_list"})
_MODULE_EXPORTS = ("exports", "module.exports")
_BUILD_TAG = re.compile(rb"^//(go:build| \+build) ", re.MULTILINE)
_COMMON_JS = re.compile(rb"\bmodule\.exports\b|\bexports\.\w")
_EXPORTS_OTHERWISE = re.compile(rb"\bexports\s*[\[,)]|\bexport\s*=")


def read(root: Node, family: str) -> Declarations:
    """``family``: as `parsers.family` names it."""
    definitions, imports = list[Definition](), tree_imports.Imports()
    content = root.text
    has_unknown_exports = family == "JavaScript" and bool(_EXPORTS_OTHERWISE.search(content))
    package, implicit = "", set[str]()
    if family == "JavaScript" and _COMMON_JS.search(content):
        implicit.add("default")
    waiting = [(child, "", True) for child in root.named_children]
    while waiting:
        node, owner, is_top = waiting.pop()
        if node.type in ("package_clause", "package_declaration"):
            package = text_of(node.named_children[-1])
        elif node.type == "macro_invocation":  # it may define any name among its arguments
            implicit.update(re.findall(r"\w+", text_of(node.children[-1])))
        elif node.type == "assignment_expression":
            definitions += _assigned(node)
            has_unknown_exports |= _replaces_exports(node)
            waiting += [(value, owner, False) for value in node.children_by_field_name("right")]
        elif not _CLOSED.fullmatch(node.type):
            imports.read(node)
            if node.type == "macro_definition":  # its scope does not follow the modules
                implicit.update(map(text_of, node.children_by_field_name("name")))
            definitions += _defined(node, _receiver(node) or owner, family, is_top=is_top)
            is_top = is_top and node.type not in ("mod_item", "ambient_declaration") and not _has_cfg(node)
            owner = _owner_below(node) or owner
            waiting += [(child, owner, is_top) for child in node.named_children if child.raw.child_count]
    definitions += [_imported(place, source, family) for place, source in imports.bound]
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
            found = _definition(name, node, owner)._replace(bases=tuple(_bases(node)))
            identity = _identity(node, found, family) if is_top and not _has_cfg(node) else ""
            is_required = tree_imports.is_required(node)
            yield found._replace(is_importable=is_importable, is_import=is_required, identity=identity)


def _export(name: Node, statement: Node) -> Definition:
    return _definition(name, statement)._replace(is_importable=True, is_export_only=True)


def _imported(place: Node, source: Import, family: str) -> Definition:
    statement = place.enclosing(is_import) or place
    is_top = not place.enclosing(tree_imports.is_inline_module) and not _has_cfg(statement)
    identity = ""
    if family == "JavaScript":
        identity = f".{source.alias}"
    elif family == "Rust" and is_top:  # two paths may end in one name, such as a trait and a macro
        identity = f"use {source.module}.{source.name} as {source.alias}"
    found = _definition(place, place)
    return found._replace(name=source.alias, is_import=True, identity=identity, source=source)


def _bases(node: Node) -> Iterator[str]:
    """See `Definition.bases`."""
    if node.parent and node.parent.type == "declaration_list" and node.parent.parent:
        yield from map(text_of, node.parent.parent.children_by_field_name("trait"))
    if node.type in ("record_declaration", "enum_declaration"):  # the compiler adds members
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
    """It generates the members of a class of Java, such as getters."""
    root = [*ancestors(declaration)][-1]
    return b"lombok." in root.text


def _embedded(spec: Node) -> Iterator[Node]:
    """The types that a struct of Go embeds."""
    for struct in spec.children_by_field_name("type"):
        for field in struct.named_children[0].named_children if struct.type == "struct_type" else ():
            if not field.child_by_field_name("name"):
                yield from field.children_by_field_name("type")


def _identifiers(name: Node) -> Iterator[Node]:
    """The name itself, or those that a destructuring pattern binds."""
    if name.type.endswith(("identifier", "identifier_pattern")):
        yield name
    elif name.type.endswith("_pattern"):
        bound = name.children_by_field_name("value") or name.children_by_field_name("left") or name.named_children
        for child in bound:
            yield from _identifiers(child)


def _identity(node: Node, definition: Definition, family: str) -> str:
    name = f"{definition.owner}.{definition.name}"
    match family:
        case "Java":  # every name is in a class, and methods differ by their parameters' types
            scopes = [text_of(scope) for above in ancestors(node) for scope in above.children_by_field_name("name")]
            name = ".".join([*reversed(scopes), definition.name])
            parameters = node.child_by_field_name("parameters")
            if parameters is None:
                return name
            types = [text_of(one.child_by_field_name("type") or one) for one in parameters.named_children]
            return f"{name}({','.join(types)})"
        case "Go":
            return "" if name == ".init" or node.type == "field_declaration" else name
    if definition.owner or node.type in _REPEATABLE or node.type == "macro_definition":
        return ""
    if tree_imports.is_required(node) and node.parent and node.parent.type == "variable_declaration":
        return ""  # `var` may load a module again
    is_only_type = bool(_TYPES.fullmatch(node.type) or node.type == "mod_item") and "class" not in node.type
    return f"type {name}" if is_only_type else name


def _has_cfg(node: Node) -> bool:
    """Is it an item of Rust that is compiled only under a condition?"""
    above = node.prev_sibling if node.type.endswith(("_item", "use_declaration")) else None
    while above and above.type in ("attribute_item", "line_comment", "block_comment"):
        if text_of(above).startswith("#[cfg"):
            return True
        above = above.prev_sibling
    return False


def _is_exported(node: Node) -> bool:
    statement = node.parent
    while statement and statement.type in ("lexical_declaration", "variable_declaration", "ambient_declaration"):
        statement = statement.parent
    if statement is None or statement.type != "export_statement":
        return False
    return not any(child.type == "default" for child in statement.children)


def _owner_below(node: Node) -> str:
    if node.type == "impl_item":
        return _type_name(node.child_by_field_name("type"))
    return _type_name(node.child_by_field_name("name")) if _TYPES.fullmatch(node.type) else ""


def _receiver(node: Node) -> str:
    """The type of a method of Go."""
    receiver = node.child_by_field_name("receiver")
    if receiver is None or not receiver.named_children:
        return ""
    return _type_name(receiver.named_children[0].child_by_field_name("type"))


def _type_name(node: Node | None) -> str:
    word = re.search(r"\w+", text_of(node)) if node else None
    return word[0] if word else ""


# ---- JavaScript defines members and exports by assigning to them ----


def _assigned(assignment: Node) -> Iterator[Definition]:
    target, value = assignment.child_by_field_name("left"), assignment.child_by_field_name("right")
    if target is None or value is None:
        return
    if text_of(target) in _MODULE_EXPORTS:
        for entry in value.named_children if value.type == "object" else ():
            key = entry.child_by_field_name("key") or entry.child_by_field_name("name") or entry
            if key.type.endswith("identifier"):
                yield _export(key, entry)
    elif (holder := target.child_by_field_name("object")) and (name := target.child_by_field_name("property")):
        if text_of(holder) in _MODULE_EXPORTS:
            yield _export(name, assignment)
        else:
            yield _definition(name, assignment, _type_name(holder))


def _replaces_exports(assignment: Node) -> bool:
    """Does it export something other than a plain list of names?"""
    target, value = assignment.child_by_field_name("left"), assignment.child_by_field_name("right")
    if target is None or value is None or text_of(target) not in _MODULE_EXPORTS:
        return False
    if value.type != "object":
        return True
    keys = [entry.child_by_field_name("key") or entry for entry in value.named_children]
    return any(key.type in ("spread_element", "string", "computed_property_name") for key in keys)
