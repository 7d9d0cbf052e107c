"""Generate a random program, and everyday changes to it.

The changes concentrate on two functions, so that different writers often edit the same code.
"""

from itertools import count

from tests.changes.commit.running.model import MODULES, Changeable, Function, Program, Statement
from tests.changes.commit.running.sources import LIBRARY_CALLS

KINDS = ("add", "edit", "import", "rename", "move", "extract", "reformat")
NAMES = ("price", "weight", "postage", "discount", "duty", "margin", "deposit", "refund", "bonus", "rebate", "toll")


class Tasks:
    """A random program and the changes that writers can make to it.

    Each method that makes a change returns its description, or None if the change is not possible there.
    """

    def __init__(self, dice):
        self._dice = dice
        self._numbers = count(11)
        self._names = dice.sample(NAMES, len(NAMES))
        leaves = [self._function(module, is_leaf=True) for module in ("rates", "rates", "shop")]
        callers = [self._function("shop") for _ in range(3)]
        for caller, leaf in zip(callers, dice.sample(leaves, 3), strict=True):
            self._insert(caller.body, self._statement("call", callee=leaf))
        # Sometimes give a parameter the name of a function. The product must not mistake it for that function.
        leaves[0].parameter = dice.choice(["value", self._names[-1], leaves[2].name.now])
        self.program = Program(dice.sample([*leaves, *callers], 6))
        self._busy = [leaves[2], callers[0]]

    def perform(self, writer):
        """Make one change. Returns its kind and its description."""
        variants = {
            "add": [self._add_statement, self._add_call, self._add_function],
            "edit": [self._edit_statement, self._edit_statement, self._delete_statement],
            "import": [self._use_library],
            "rename": [self._rename_function, self._rename_variable],
            "move": [self._move_out, self._move_out, self._move_within],
            "extract": [self._extract],
            "reformat": [self._reformat],
        }
        while True:
            kind = self._dice.choice(KINDS)
            change = self._dice.choice(variants[kind])
            if description := change(writer, self._dice.choice(self._busy)):
                return kind, description

    def _function(self, module, writer="", *, is_leaf=False):
        kinds = ["scale", *self._dice.choices(["scale", "double", "branch", "library"], k=self._dice.randint(1, 3))]
        body = [self._statement(kind) for kind in kinds]
        return Function(Changeable(self._names.pop()), Changeable(module), _added_by(writer), body, is_leaf)

    def _statement(self, kind, writer="", callee=None):
        # The committed code uses few libraries, so that a change mostly needs a new import.
        libraries = LIBRARY_CALLS if writer else 2
        number = self._dice.randrange(libraries) if kind == "library" else next(self._numbers)
        return Statement(kind, Changeable(number), _added_by(writer), callee)

    def _insert(self, items, item):
        items.insert(self._dice.randint(0, len(items)), item)

    def _leaf_for(self, caller):
        leaves = [function for function in self.program.functions if function.is_leaf]
        return self._dice.choice([leaf for leaf in leaves if _may_import(caller.module.now, leaf)])

    def _untouched(self, function, kinds):
        """Pick a random statement of one of ``kinds`` that no writer has changed. Return None if there is none."""
        found = []
        for statement in function.statements:
            if statement.kind in kinds and not (statement.number.writer or statement.exists.writer):
                found.append(statement)
        return self._dice.choice(found) if found else None

    def _add_statement(self, writer, function):
        kind = self._dice.choice(["scale", "double", "branch"])
        self._insert(function.body, self._statement(kind, writer))
        return f"adds a {kind} to {function.name.now}"

    def _add_call(self, writer, function):
        if function.is_leaf:
            return None
        callee = self._leaf_for(function)
        self._insert(function.body, self._statement("call", writer, callee))
        return f"calls {callee.name.now} in {function.name.now}"

    def _add_function(self, writer, _):
        function = self._function("shop", writer, is_leaf=self._dice.random() < 0.5)
        if not function.is_leaf:
            function.body.append(self._statement("call", callee=self._leaf_for(function)))
        self._insert(self.program.functions, function)
        return f"adds {function.name.now}"

    def _edit_statement(self, writer, function):
        statement = self._untouched(function, ["scale", "branch"])
        if statement is None:
            return None
        statement.number.change(writer, next(self._numbers))
        return f"edits a {statement.kind} in {function.name.now}"

    def _delete_statement(self, writer, function):
        statement = self._untouched(function, ["scale", "branch", "double", "library"])
        if statement is None:
            return None
        statement.exists.change(writer, value=False)
        return f"deletes a {statement.kind} in {function.name.now}"

    def _use_library(self, writer, function):
        self._insert(function.body, self._statement("library", writer))
        return f"uses a library in {function.name.now}"

    def _rename_function(self, writer, function):
        if function.name.writer:
            return None
        function.name.change(writer, self._names.pop())
        return f"renames {function.name.committed} to {function.name.now}"

    def _rename_variable(self, _, function):
        if function.variable != "total":
            return None
        function.variable = "amount"
        return f"renames the variable of {function.name.now}"

    def _move_out(self, writer, function):
        module = self._dice.choice(["rates", "extra"])
        if function.module.writer or not all(_may_import(module, callee) for callee in function.callees):
            return None
        function.module.change(writer, module)
        self.program.functions.remove(function)
        self._insert(self.program.functions, function)
        return f"moves {function.name.now} to {module}"

    def _move_within(self, _, function):
        neighbours = [other for other in self.program.in_module(function.module.now) if other is not function]
        if not neighbours:
            return None
        place = self.program.functions.index(self._dice.choice(neighbours))
        self.program.functions.remove(function)
        self.program.functions.insert(place, function)
        return f"moves {function.name.now} within its file"

    def _extract(self, _, function):
        """Extract some statements into a helper. That keeps the behaviour, so the model does not track the writer."""
        start = self._dice.randrange(len(function.body))
        rows = slice(start, start + self._dice.randint(2, 3))
        name = Changeable(f"_{self._names[-1]}")
        helper = Function(name, Changeable(function.module.now), _added_by(""), function.body[rows], is_helper=True)
        if len(helper.statements) < 2:
            return None
        self._names.pop()
        helper.parameter = helper.variable = function.variable
        helper.is_reformatted = function.is_reformatted
        function.body[rows] = [self._statement("call", callee=helper)]
        self._insert(self.program.functions, helper)
        return f"extracts {name.now} from {function.name.now}"

    def _reformat(self, _, function):
        if function.is_reformatted:
            return None
        for neighbour in self.program.in_module(function.module.now):
            neighbour.is_reformatted = True
        return f"reformats {function.module.now}"


def _added_by(writer):
    """Return the ``exists`` value of something that ``writer`` adds, or of committed code if ``writer`` is empty."""
    return Changeable(committed=not writer, changed=True, writer=writer)


def _may_import(module, function):
    return MODULES.index(function.module.now) <= MODULES.index(module)
