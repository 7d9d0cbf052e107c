"""Model a small program, to predict what it computes when only some writers' changes are committed.

The model tracks who changed what. It shares no code with the product, and knows nothing about lines. Each function of
the program passes a number through its statements. Start with `Program.behaviour`.
"""

from dataclasses import dataclass, field
from itertools import product

ARGUMENT = 3
# A module imports only from modules earlier in this list. `extra` has no file until a function moves there.
MODULES = ("rates", "extra", "shop")


class MissingFunction(Exception):
    """The chosen writers' changes call a function that another writer has added."""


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
        """Return the value as it is with only the changes of ``writers``."""
        return self.changed if self.writer in writers else self.committed


@dataclass(eq=False)
class Statement:
    """One step of a function's computation.

    ``kind`` is scale, double, branch, library or call. ``number`` is the operand, or for the kind library the index of
    the library call.
    """

    kind: str
    number: Changeable
    exists: Changeable
    callee: Function | None = None

    def meaning(self, writers):
        """Return a key that is equal for two statements with the same text."""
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
    """A function of the program.

    A leaf calls no other function, which rules out recursion. A helper was extracted from another function, and is
    private.
    """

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
        """List the orders of the statements that give the same text after each writer of ``history``.

        The files do not always show the real order. If one writer deletes a statement and the next adds one in its
        place, no file shows which of the two stood first. Nor does a file show which of two equal statements was
        deleted.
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
    """List the statements of ``body`` before any change, and after each writer of ``history``."""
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
        """List every acceptable result of committing only the changes of ``writers``.

        There is one `behaviour` for each program that would have produced the same files. Usually there is only one.
        """
        choices = [function.equivalent_bodies(history) for function in self.functions]
        found = []
        # The loop overwrites the functions' bodies. It is reversed so that the real bodies are assigned last.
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
