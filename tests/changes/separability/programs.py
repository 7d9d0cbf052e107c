"""Generate a program in Python, JavaScript or JSON, and edit it at random. This shares no code with the product.

Every function starts out with the same three `REPEATED` lines, which makes diffs ambiguous. All other statements have a
unique number, so that a check can find them again in the parsed file.
"""

import ast
import json
import random
import re
import subprocess
from dataclasses import dataclass, field

REPEATED = ("start()", "check()", "finish()")


@dataclass(eq=False)
class Statement:
    """A call, or an `if` when it has a ``body``. ``callee`` is a function of the program that it refers to."""

    number: int
    arguments: int = 0
    callee: Function | None = None
    text: str = ""
    body: list = field(default_factory=list)
    otherwise: list = field(default_factory=list)


@dataclass(eq=False)
class Function:
    number: int
    body: list
    renames: int = 0
    decorators: list = field(default_factory=list)

    @property
    def name(self):
        return f"task{self.number}{'x' * self.renames}"


class Program:
    def __init__(self, language, seed):
        self.language = language
        self.dice = random.Random(f"{language} {seed}")
        self._count = 0
        self.functions = [self._function() for _ in range(3)]
        self.path = f"main.{language}"

    def files(self):
        return {self.path: {"py": _python, "js": _javascript, "json": _json}[self.language](self.functions)}

    def edit(self):
        """Make one random edit, and return its name."""
        edits = {
            self._add_function: 4,
            self._add_statement: 5,
            self._change_statement: 4,
            self._remove_statement: 2,
            self._add_call: 3,
            self._wrap: 2,
            self._add_else: 2,
            self._decorate: 2,
            self._move_function: 2,
            self._rename_function: 2,
            self._rename_file: 1,
        }
        (edit,) = self.dice.choices([*edits], [*edits.values()])
        # Edits concentrate on two functions, so that they are often adjacent.
        edit(self.dice.choice(self.functions[:2]))
        return edit.__name__

    def _number(self):
        self._count += 1
        return self._count

    def _function(self):
        start, check, finish = (Statement(0, text=text) for text in REPEATED)
        return Function(self._number(), [start, check, Statement(self._number()), finish])

    def _insert(self, items, item):
        items.insert(self.dice.randint(0, len(items)), item)

    def _block(self, function):
        return self.dice.choice([function.body, *(one.body for one in function.body if one.body)])

    def _add_function(self, _):
        self._insert(self.functions, self._function())

    def _add_statement(self, function):
        self._insert(self._block(function), Statement(self._number()))

    def _add_call(self, function):
        self._insert(self._block(function), Statement(self._number(), callee=self.dice.choice(self.functions)))

    def _change_statement(self, function):
        if numbered := [one for one in self._block(function) if one.number]:
            self.dice.choice(numbered).arguments += 1

    def _remove_statement(self, function):
        if len(block := self._block(function)) > 1:
            block.remove(self.dice.choice(block))

    def _wrap(self, function):
        at = self.dice.randrange(len(function.body))
        function.body[at : at + 2] = [Statement(self._number(), body=function.body[at : at + 2])]

    def _add_else(self, function):
        if branches := [one for one in function.body if one.body]:
            self.dice.choice(branches).otherwise.append(Statement(self._number()))

    def _decorate(self, function):
        function.decorators.append(self._number())

    def _move_function(self, function):
        self.functions.remove(function)
        self._insert(self.functions, function)

    def _rename_function(self, function):
        function.renames += 1

    def _rename_file(self, _):
        self.path = f"main{self._number()}.{self.language}"


def _call(statement):
    if statement.text:
        return statement.text
    arguments = [statement.callee.name] if statement.callee else []
    return f"step{statement.number}({', '.join([*arguments, *['0'] * statement.arguments])})"


def _python(functions):
    def block(statements, depth):
        for one in statements:
            if not one.body:
                yield f"{depth}{_call(one)}\n"
                continue
            yield f"{depth}if {_call(one)}:\n"
            yield from block(one.body, depth + "    ")
            if one.otherwise:
                yield f"{depth}else:\n"
                yield from block(one.otherwise, depth + "    ")

    def definition(function):
        decorators = [f"@step{number}\n" for number in function.decorators]
        return "".join([*decorators, f"def {function.name}():\n", *block(function.body, "    ")])

    return "\n\n".join(["import os\n", *map(definition, functions)])


def _javascript(functions):
    def block(statements, depth):
        for one in statements:
            if not one.body:
                yield f"{depth}{_call(one)};\n"
                continue
            yield f"{depth}if ({_call(one)}) {{\n"
            yield from block(one.body, depth + "  ")
            if one.otherwise:
                yield f"{depth}}} else {{\n"
                yield from block(one.otherwise, depth + "  ")
            yield f"{depth}}}\n"

    def definition(function):
        comments = [f"// note {number}\n" for number in function.decorators]
        return "".join([*comments, f"function {function.name}() {{\n", *block(function.body, "  "), "}\n"])

    return "\n".join(["'use strict';\n", *map(definition, functions)])


def _json(functions):
    def block(statements):
        return [{_call(one): block(one.body + one.otherwise)} if one.body else _call(one) for one in statements]

    return json.dumps({function.name: block(function.body) for function in functions}, indent=2) + "\n"


# Prints the source of each function, as the parser has delimited it.
_NODE = """
const scope = {};
require('vm').runInNewContext(require('fs').readFileSync(0, 'utf8'), scope);
console.log(JSON.stringify(Object.fromEntries(Object.entries(scope).map(([name, value]) => [name, String(value)]))));
"""


def functions_in(path, text):
    """Parse ``text`` and return the source of each function, by name. Raises if the text does not parse."""
    if path.endswith(".py"):
        compile(text, path, "exec")
        return {node.name: ast.unparse(node) for node in ast.parse(text).body if isinstance(node, ast.FunctionDef)}
    if path.endswith(".json"):
        return {name: json.dumps(body) for name, body in json.loads(text).items()}
    return json.loads(
        subprocess.run(["node", "-e", _NODE], input=text, text=True, capture_output=True, check=True).stdout
    )


def places(functions):
    """List where each numbered statement or decorator is, as pairs of its name and its function's number."""
    found = []
    for name, source in functions.items():
        found += [(step, re.sub(r"\D", "", name)) for step in re.findall(r"step\d+", source)]
    return found


def undefined(functions):
    """Return the names of the functions that are used but not defined."""
    return {*re.findall(r"task\w+", source) for source in functions.values()} - functions.keys()
