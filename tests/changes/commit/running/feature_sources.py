"""Render the program of `features` as Python or JavaScript. Long lines are wrapped in the style of Black."""

from tests.changes.commit.running.features import Block

_PYTHON = """\
def _mix(total, *numbers):
    for number in numbers:
        total = total * 3 + number
    return total


{signature}
{body}
    return total


def price(value):
{call}
"""
_JAVASCRIPT = """\
function _mix(total, ...numbers) {{
  return numbers.reduce((sum, number) => sum * 3 + number, total);
}}

{signature}
{body}
  return total;
}}

export function price(value) {{
{call}
}}
"""


def files(language, program):
    """Return the program's only file as ``{path: text}``."""

    def listed(depth, start, items, end):
        outer, inner = language.indent * depth, language.indent * (depth + 1)
        joined = ", ".join(items)
        if len(outer + start + joined + end) <= program.width:
            return outer + start + joined + end
        middle = [inner + joined]
        if len(inner + joined) > program.width:
            middle = [f"{inner}{item}," for item in items]
        return "\n".join([outer + start, *middle, outer + end])

    def statements(depth, body):
        for part in body:
            if isinstance(part, Block):
                opening, *closing = language.branch(f"total != {part.number}.5", [])
                yield language.indent * depth + opening
                yield from statements(depth + 1, part.body)
                yield from (language.indent * depth + line for line in closing)
            else:
                items = [part.name] if part.name else [str(value.number) for value in part.values]
                yield listed(depth, "total = _mix(", ["total", *items], f"){language.end}")

    body = "\n".join(statements(1, program.body))
    parameters = [f"{value.name}={value.number}" for value in program.parameters]
    if language.extension == "py":
        arguments = [f"{value.name}={value.number}" for value in program.arguments]
        signature = listed(0, "def _total(", ["total", *parameters], "):")
        call = listed(1, "return _total(", ["value", *arguments], ")")
        return {"shop.py": _PYTHON.format(signature=signature, body=body, call=call)}
    arguments = [f"{value.name}: {value.number}" for value in program.arguments]
    signature = listed(0, "function _total(total, {", parameters, "}) {")
    call = listed(1, "return _total(value, {", arguments, "});")
    return {"shop.js": _JAVASCRIPT.format(signature=signature, body=body, call=call)}
