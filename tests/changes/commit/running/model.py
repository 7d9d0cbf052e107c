"""A small program that knows who changed what, and so what it computes with any writers' changes alone.

It shares no code with the product, and knows nothing of lines. Each function passes a number through its statements.
"""

from dataclasses import dataclass, field
from itertools import product

ARGUMENT = 3
# A module imports only from earlier ones. `extra` has no file until something moves there.
MODULES = ("rates", "extra", "shop")


class MissingFunction(Exception):
    """These writers' changes call a function that another writer has added."""


@dataclass
class Changeable:
    """A value that one ``writer`` may have changed."""

    committed: object
    changed: object = None
    writer: str = ""

    @property
    def now(self):
        return self.changed if self.writer else self.committed

    def change(self, writer, value):
        self.writer = writer
        self.changed = value

    def with_only(self, writers):
        return self.changed if self.writer in writers else self.committed


@dataclass(eq=False)
class Statement:
    """``kind``: scale, double, branch, library or call. ``number``: its operand, or which library call it makes."""

    kind: str
    number: Changeable
    exists: Changeable
    callee: "Function | None" = None

    def meaning(self, writers):
        """Equal for two statements with the same text."""
        if self.kind in ("double", "call"):
            return self.kind, self.callee
        return self.kind, self.number.with_only(writers)

    def apply(self, total, writers):
        number = self.number.with_only(writers)
        match self.kind:
            case "scale":
                return (total * 3 + number) % 9973
            case "double":
                return total * 2
            case "branch":
                return max(total + number, 0) if total != -number else total
            case "library":
                return total + number + 1
            case "call":
                return self.callee.call(total, writers)


@dataclass(eq=False)
class Function:
    """A leaf calls no other function, which rules recursion out. A helper was extracted, and is private."""

    name: Changeable
    module: Changeable
    exists: Changeable
    body: list
    is_leaf: bool = False
    is_helper: bool = False
    parameter: str = "value"
    variable: str = "total"
    is_reformatted: bool = False

    @property
    def statements(self):
        return [statement for statement in self.body if statement.exists.now]

    @property
    def callees(self):
        return [statement.callee for statement in self.statements if statement.callee]

    def equivalent_bodies(self, history):
        """List the orders of its statements that give the same text after each writer of ``history``.

        No file shows on which side of a deleted statement a later one was added, or which of two equal ones went.
        """
        bodies = [self.body]
        for body in bodies:
            for row in range(len(body) - 1):
                swapped = [*body[:row], body[row + 1], body[row], *body[row + 2 :]]
                if swapped not in bodies and _versions(swapped, history) == _versions(body, history):
                    bodies.append(swapped)
        return bodies

    def call(self, total, writers):
        if not self.exists.with_only(writers):
            raise MissingFunction(self.name.now)
        for statement in self.body:
            if statement.exists.with_only(writers):
                total = statement.apply(total, writers)
        return total


def _versions(body, history):
    versions = []
    for done in range(len(history) + 1):
        writers = history[:done]
        versions.append([statement.meaning(writers) for statement in body if statement.exists.with_only(writers)])
    return versions


@dataclass
class Program:
    functions: list = field(default_factory=list)

    def in_module(self, module):
        return [function for function in self.functions if function.module.now == module]

    def behaviours(self, writers, history):
        """List the `behaviour` of each program that would have had the same files. Mostly there is only one."""
        choices = [function.equivalent_bodies(history) for function in self.functions]
        found = []
        # The real bodies come last, and so stay.
        for bodies in reversed(list(product(*choices))):
            for function, body in zip(self.functions, bodies, strict=True):
                function.body = body
            found.append(self.behaviour(writers))
        return found

    def behaviour(self, writers):
        """Compute each public function's result with only these writers' changes. None if they cannot stand alone."""
        results = {}
        for function in self.functions:
            if function.is_helper or not function.exists.with_only(writers):
                continue
            name = f"{function.module.with_only(writers)}.{function.name.with_only(writers)}"
            try:
                results[name] = function.call(ARGUMENT, writers)
            except MissingFunction:
                return None
        return results
