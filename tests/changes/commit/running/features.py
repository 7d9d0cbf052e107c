"""Model several writers who add features to the same function, and predict the result of a partial commit.

The writers extend and correct each other's lines, and their edits may be interleaved. Like `model`, this module shares
no code with the product. It tracks who wrote each number, and knows nothing about lines.
"""

from dataclasses import dataclass, field
from itertools import count

from tests.changes.commit.running.model import ARGUMENT

NAMES = ("tax", "weight", "postage", "discount", "duty", "margin", "deposit", "refund", "bonus", "rebate", "toll")
COMMITTED = ""


class CannotStandAlone(Exception):
    """The chosen writers' changes need another writer's change, or contain a value that another has corrected."""


@dataclass
class Value:
    """A number in a list, or a parameter or keyword argument if it has a ``name``.

    ``corrector`` is the writer who later negated or replaced the number, if any.
    """

    writer: str
    number: int
    name: str = ""
    corrector: str = ""
    committed_number: int = 0

    def with_only(self, writers):
        """Return the number as it is with only the changes of ``writers``, or None if the value is absent then.

        Raises: CannotStandAlone
        """
        if self.writer not in writers:
            if self.corrector and self.corrector in writers:
                raise CannotStandAlone
            return None
        if self.corrector in writers:
            return self.number
        if self.writer != COMMITTED:
            raise CannotStandAlone
        return self.committed_number


@dataclass
class Step:
    """A statement that mixes numbers into the total: either ``values``, or the parameter called ``name``."""

    writer: str
    values: list = field(default_factory=list)
    name: str = ""


@dataclass
class Block:
    """An `if` that is always true."""

    writer: str
    number: int
    body: list


class Features:
    """The function `_total` has ``parameters`` and a ``body``, and `price` calls it with ``arguments``."""

    def __init__(self, dice):
        self._dice = dice
        self._numbers = count(101)
        self._names = dice.sample(NAMES, len(NAMES))
        self.width = dice.choice([44, 60, 100])
        self.parameters, self.arguments = [], []
        self.body = [self._step(COMMITTED) for _ in range(3)]
        list(self._add_option(COMMITTED))

    def edits(self, writers):
        """Make each writer's changes. Yield the writer and the kind after each edit."""
        running = {writer: self._task(writer) for writer in writers}
        is_interleaved = self._dice.random() < 0.5
        while running:
            writer = self._dice.choice(list(running)) if is_interleaved else next(iter(running))
            if kind := next(running[writer], None):
                yield writer, kind
            else:
                del running[writer]

    def behaviours(self, writers, _history):
        """Predict the result with only the changes of ``writers``, in the format of `model.Program.behaviours`."""
        try:
            return [{"shop.price": self._result({COMMITTED, *writers})}]
        except CannotStandAlone:
            return [None]

    def _result(self, writers):
        named = {value.name: value.with_only(writers) for value in (*self.parameters, *self.arguments)}
        total = ARGUMENT
        for step in _steps(self.body):
            numbers = [named[step.name]] if step.name else [value.with_only(writers) for value in step.values]
            numbers = [number for number in numbers if number is not None]
            if numbers and step.writer not in writers:
                raise CannotStandAlone
            for number in numbers:
                total = total * 3 + number
        return total

    def _task(self, writer):
        changes = [self._add_option, self._add_item, self._add_step, self._add_block, self._correct]
        for change in self._dice.choices(changes, weights=[4, 3, 2, 1, 2], k=self._dice.randint(1, 2)):
            yield from change(writer)

    def _add_option(self, writer):
        name = self._names.pop()
        self.parameters.append(Value(writer, 0, name))
        yield "parameter"
        self._insert(self._any_body(), Step(writer, name=name))
        yield "use"
        self._insert(self.arguments, Value(writer, next(self._numbers), name))
        yield "argument"

    def _add_item(self, writer):
        step = self._dice.choice([step for step in _steps(self.body) if step.values])
        self._insert(step.values, Value(writer, next(self._numbers)))
        yield "item"

    def _add_step(self, writer):
        self._insert(self._any_body(), self._step(writer))
        yield "statement"

    def _add_block(self, writer):
        start = self._dice.randrange(len(self.body))
        rows = slice(start, start + self._dice.randint(1, 3))
        self.body[rows] = [Block(writer, next(self._numbers), self.body[rows])]
        yield "block"

    def _correct(self, writer):
        items = [*step.values for step in _steps(self.body)]
        values = [value for value in (*self.arguments, *items) if not value.corrector]
        uncommitted = [value for value in values if value.writer != COMMITTED]
        value = self._dice.choice([*uncommitted, self._dice.choice(values)])
        value.corrector, value.committed_number = writer, value.number
        value.number = self._dice.choice([-value.number, next(self._numbers)])
        yield "correction"

    def _step(self, writer):
        return Step(writer, [Value(writer, next(self._numbers)) for _ in range(self._dice.randint(2, 3))])

    def _any_body(self):
        return self._dice.choice([self.body, *(part.body for part in self.body if isinstance(part, Block))])

    def _insert(self, items, item):
        items.insert(self._dice.randint(0, len(items)), item)


def _steps(body):
    for part in body:
        if isinstance(part, Block):
            yield from _steps(part.body)
        else:
            yield part
