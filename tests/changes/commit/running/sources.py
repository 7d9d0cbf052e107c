"""Render a program of `model` as Python or JavaScript files. Each file imports exactly what it uses."""

from collections import defaultdict

from tests.changes.commit.running.model import MODULES

LIBRARY_CALLS = 5


class Python:
    extension = "py"
    # Each entry has a module, the name to import from it (if any), and an expression that uses it. The first expression
    # evaluates to 1, the next to 2, and so on.
    libraries = (
        ("math", "floor", "floor(1.5)"),
        ("os", "", "len(os.pardir)"),
        ("math", "ceil", "ceil(2.5)"),
        ("math", "isqrt", "isqrt(16)"),
        ("re", "", "len(re.escape('stamp'))"),
    )
    indent, end, gap = "    ", "", "\n\n"
    maximum, declaration = "max", ""

    def title(self, module):
        return f'"""The {module} module."""'

    def import_line(self, module, names):
        return f"from {module} import {', '.join(names)}" if names else f"import {module}"

    def function(self, function, body):
        return [f"def {function.name.now}({function.parameter}):", *body]

    def branch(self, condition, body):
        return [f"if {condition}:", *body]


class JavaScript:
    extension = "js"
    libraries = (
        ("node:path", "basename", "basename('a/b').length"),
        ("node:os", "", "os.endianness().length"),
        ("node:path", "dirname", "dirname('box/a').length"),
        ("node:path", "extname", "extname('a.txt').length"),
        ("node:util", "", "util.format('stamp').length"),
    )
    indent, end, gap = "  ", ";", "\n"
    maximum, declaration = "Math.max", "let "

    def title(self, module):
        return f"// The {module} module."

    def import_line(self, module, names):
        if not names:
            return f"import {module.removeprefix('node:')} from '{module}';"
        path = f"./{module}.js" if module in MODULES else module
        return f"import {{ {', '.join(names)} }} from '{path}';"

    def function(self, function, body):
        export = "" if function.is_helper else "export "
        return [f"{export}function {function.name.now}({function.parameter}) {{", *body, "}"]

    def branch(self, condition, body):
        return [f"if ({condition}) {{", *body, "}"]


def files(language, program):
    """Return the text of each file, by path."""
    texts = {}
    for module in MODULES:
        if functions := program.in_module(module):
            header = [language.title(module)]
            if imports := _imports(language, module, functions):
                header += ["", *imports]
            blocks = [header, *(_function(language, function) for function in functions)]
            texts[f"{module}.{language.extension}"] = language.gap.join("\n".join(block) + "\n" for block in blocks)
    return texts


def _imports(language, module, functions):
    names = defaultdict(set)
    for function in functions:
        for statement in function.statements:
            if statement.kind == "library":
                library, name, _ = language.libraries[statement.number.now]
                names[library].add(name)
            elif statement.callee and statement.callee.module.now != module:
                names[statement.callee.module.now].add(statement.callee.name.now)
    return [language.import_line(source, sorted(names[source] - {""})) for source in sorted(names)]


def _function(language, function):
    body = []
    if function.parameter != function.variable:
        body.append(f"{language.declaration}{function.variable} = {function.parameter}{language.end}")
    for statement in function.statements:
        body += _statement(language, function, statement)
    body.append(f"return {function.variable}{language.end}")
    return language.function(function, _indented(language, body))


def _statement(language, function, statement):
    """Return the lines of a statement. Reformatting adds spaces, changes quotes, and joins the lines of a call."""
    total, number, end = function.variable, statement.number.now, language.end
    match statement.kind:
        case "scale":
            times = " * " if function.is_reformatted else "*"
            return [f"{total} = ({total}{times}3 + {number}) % 9973{end}"]
        case "double":
            return [f"{total} *= 2{end}"]
        case "library":
            _, _, expression = language.libraries[number]
            if function.is_reformatted:
                expression = expression.replace("'", '"')
            return [f"{total} += {expression}{end}"]
        case "call":
            return [f"{total} = {statement.callee.name.now}({total}){end}"]
        case "branch":
            opening = f"{total} = {language.maximum}("
            if function.is_reformatted:
                body = [f"{opening}{total} + {number}, 0){end}"]
            else:
                body = [opening, *_indented(language, [f"{total} + {number},", "0,"]), f"){end}"]
            return language.branch(f"{total} != -{number}", _indented(language, body))


def _indented(language, lines):
    return [language.indent + line for line in lines]
