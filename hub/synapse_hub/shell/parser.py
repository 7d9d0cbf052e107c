"""Read a shell command line: which programs it runs, where, with which arguments, and which files they change.

The line is interpreted, not run. A word that only the shell can know, such as a variable that the line does not set, is
None. Commands are taken to succeed unless they certainly fail, and every branch is read that may run.
"""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cache
from itertools import zip_longest
from typing import NamedTuple

from tree_sitter import Node

from synapse_git.base.constants import MAX_COMMAND_CHARACTERS, MAX_COMMAND_STEPS, MAX_SHELL_DEPTH
from synapse_hub.shell.files import file_changes, reversed_patches
from synapse_hub.shell.files.new_checkouts import made_checkout
from synapse_hub.shell.files.programs import READERS, SIGNALLERS, writes_besides
from synapse_hub.shell.language import comparisons, expansion, syntax
from synapse_hub.shell.language.scope import ShellScope
from synapse_hub.shell.language.syntax import Stage, text_of
from synapse_hub.shell.language.unknown_words import Outlines
from synapse_hub.shell.language.word_sources import WordSources
from synapse_hub.shell.launchers import new_worktrees, private_copies, wrappers
from synapse_hub.shell.model.command import FileChange, Order, ShellCommand, TooComplex, Word, joined, program_of
from synapse_hub.shell.model.disk import Disk, OutOfTime
from synapse_hub.shell.model.limits import Budget, Limit
from synapse_hub.shell.output import find, listings, text_filters
from synapse_hub.shell.output.outputs import Output, found_after_move, output_of
from synapse_hub.shell.processes import process_listings

__all__ = ["ShellCommand", "TooComplex", "read"]

_MAX_ROUNDS = 100
_MAX_WORDS = 200_000
# Limits on what `ShellCommand.input` takes from earlier commands.
_MAX_TYPED_COMMANDS = 100
_MAX_TYPED_WORDS = 200
_MAX_STAGES = 3 * MAX_COMMAND_STEPS
_READ_LOOP = re.compile(r"while\s+(?P<whole>IFS=\s+)?read\s+(-r\s+)?(?P<names>\w+( +\w+)*)\s*[;\n]\s*do\s")
_DELETING_PROGRAM = re.compile(r"\b(rm|unlink|rimraf|trash|shred|truncate)\b")
_GREPS = ("grep", "egrep")
_BRANCHES = ("elif_clause", "else_clause", "case_item")
_CONSTANT_CONDITIONS = {"true": True, ":": True, "false": False}
# The arguments of other readers are not worth a search of the disk.
_NEED_ARGUMENTS = ("cd", "pushd", "echo", "printf", "set", "realpath", "readlink", "dirname", "basename", "env", "exec")


def read(line: str, directory: str, *, asks_git: bool = False) -> list[ShellCommand]:
    """The commands in ``line``, which is about to be run in ``directory``, in their order.

    ``asks_git``: where later words depend on one of Git's `listings`, the state of the checkout is read. So is
    the process table, if the line has a ``kill``.

    Raises: TooComplex; CheckoutError, only if it ``asks_git``.
    """
    if len(line) > MAX_COMMAND_CHARACTERS:
        raise TooComplex(f"the command has more than {MAX_COMMAND_CHARACTERS:,} characters. Split it")
    budget = Budget()
    may_delete = bool(_DELETING_PROGRAM.search(line))
    found = _Line(asks_git, budget, Disk(budget), lists_processes=asks_git and "kill" in line, may_delete=may_delete)
    try:
        _Shell(found, ShellScope(directory, {"HOME": (os.path.expanduser("~"),)}), 0).run_to_exit(line)
    except RecursionError:
        raise TooComplex("the command is nested too deeply. Simplify it") from None
    return found.commands


def _unknown() -> None:
    return None


class _Outcome(NamedTuple):
    """``succeeds``: None if it is not known. ``proves``: if it does, so have these commands; see `Order`.

    ``continues``: it is certain to skip the rest of its loop's round.
    """

    succeeds: bool | None = None
    output: Output = _unknown
    proves: int = 0
    continues: bool = False


_SILENT = _Outcome(None, str)


@dataclass
class _Line:
    """What all shells of one line share. ``patterns``: the words that wildcards and searches have given.

    ``succeeded``, ``repeats``: see `Order`, for the commands that are being read.
    ``loop_items``: those of the ``patterns`` that the enclosing loops are at.
    ``input_sources``: the commands whose output the present stage reads; see `word_sources`.
    """

    asks_git: bool
    budget: Budget
    disk: Disk
    lists_processes: bool
    may_delete: bool
    commands: list[ShellCommand] = field(default_factory=list)
    patterns: set[str] = field(default_factory=set)
    outlines: Outlines = field(default_factory=Outlines)
    sources: WordSources = field(default_factory=WordSources)
    stages: int = 0
    succeeded: int = 0
    repeats: bool = False
    loop_items: tuple[str, ...] = ()
    input_sources: int = 0

    @property
    def items(self) -> comparisons.Items:
        return comparisons.Items(self.patterns, self.loop_items)

    def sources_since(self, start: int, words: Sequence[Node] = ()) -> int:
        """Find where the values of ``words`` come from. Their expansion has run the commands from ``start`` on."""
        return self.sources.of(self.commands[start:], words)

    def count_stage(self) -> None:
        self.stages += 1
        if len(self.commands) > MAX_COMMAND_STEPS or self.stages > _MAX_STAGES:
            raise TooComplex(f"the command has more than {MAX_COMMAND_STEPS:,} steps. Split it")
        self.budget.spend()


class _Shell:
    """One shell process or subshell. ``depth``: how many scripts are around it."""

    def __init__(self, line: _Line, scope: ShellScope, depth: int, stdin: Output = _unknown) -> None:
        self.budget = line.budget
        self._line = line
        self._disk = line.disk
        self._scope = scope
        self._depth = depth
        self._stdin = stdin
        self._typed: tuple[str, ...] = ()  # see `ShellCommand.input`
        self._outlines: tuple[str, ...] = ()  # see `ShellCommand.outlines`
        self._sources = 0  # of the last words; see `ShellCommand.sources`
        self._is_in_loop = False
        self._searches = True
        self._calling = set[str]()

    def run_to_exit(self, script: Word) -> _Outcome:
        outcome = self._script(script)
        if self._scope.on_exit != "":
            self._script(self._scope.on_exit)
        return outcome

    def variable(self, name: str) -> Sequence[Word] | None:
        values = self._scope.variable(name)
        if values:
            self.budget.spend(words=len(values) - 1, characters=sum(len(text or "") for text in values))
        return values

    def substitute(self, script: Node | str) -> Word:
        subshell = self._subshell()
        outcome = subshell._script(script) if isinstance(script, str) else subshell._sequence(script.children)
        text = outcome.output() if self._searches else None
        return text and text.rstrip("\n")

    def matches(self, pattern: str) -> list[str] | None:
        if not self._searches:
            return []
        if not self._scope.directory and not pattern.startswith("/"):
            return None
        try:
            found = self._disk.matches(self._scope.directory, pattern, hidden=self._scope.dotglob)
        except OutOfTime:
            return None
        self._line.patterns.update(found or [pattern])
        return found

    def _subshell(self, stdin: Output | None = None) -> _Shell:
        subshell = _Shell(self._line, self._scope.copy(), self._depth, stdin or self._stdin)
        subshell._calling = self._calling
        return subshell

    def _script(self, text: Word) -> _Outcome:
        if text is None:
            self._add([None], self._scope.directory, {})
            return _Outcome()
        if self._depth > MAX_SHELL_DEPTH:
            raise TooComplex(f"the command starts more than {MAX_SHELL_DEPTH} shells inside each other. Simplify it")
        self._depth += 1
        tree = syntax.parse(text)
        outcome = self._sequence(tree.children)
        self._depth -= 1
        if tree.has_error:  # the shell may understand more than tree-sitter
            self._add([None], self._scope.directory, {})
        return outcome

    def _sequence(self, parts: Sequence[Node]) -> _Outcome:
        """``parts``: statements, and the punctuation between them."""
        outcome, proves = _SILENT, 0
        outputs = []
        for statement, following in zip_longest(parts, parts[1:]):
            if statement.is_named:
                in_background = following is not None and following.type == "&"
                outcome = (self._subshell() if in_background else self)._list(statement)
                proves = 0 if in_background else outcome.proves
                outputs.append(outcome.output)
                if outcome.continues:
                    break
        return _Outcome(outcome.succeeds, lambda: _concatenated(outputs), proves, outcome.continues)

    def _list(self, statement: Node) -> _Outcome:
        succeeds: bool | None = True
        outputs = []
        before, proves = self._line.succeeded, 0
        for operator, stages in syntax.pipelines(statement):
            if (operator, succeeds) in (("&&", False), ("||", True)):
                continue
            skipped = self._scope.copy() if operator == "||" and succeeds is None else None
            self._line.succeeded = before if operator == "||" else before | proves
            outcome = self._pipeline(stages)
            if outcome.continues and succeeds is not None:
                self._line.succeeded = before
                return outcome
            proves = 0 if operator == "||" else proves | outcome.proves
            if skipped:
                self._scope.merge(skipped)
            certain = succeeds is not None or outcome.succeeds is (operator == "||")
            succeeds = outcome.succeeds if certain else None
            outputs.append(_unknown if skipped else outcome.output)
        self._line.succeeded = before
        return _Outcome(succeeds, lambda: _concatenated(outputs), proves)

    def _pipeline(self, stages: Sequence[Stage]) -> _Outcome:
        Limit.PIPELINE.check(len(stages))
        start = len(self._line.commands)
        if len(stages) == 1:
            return self._stage(stages[0], start)
        outcome = _Outcome(None, self._stdin)
        for stage in stages:
            subshell = self._subshell(outcome.output)
            subshell._typed = self._typed_since(start)
            outcome = subshell._stage(stage, start)
        if not _ends_with_grep(stages):  # with `pipefail`, an earlier stage may decide
            return _Outcome(None, outcome.output)
        # Tree-sitter hangs the `!` of a pipeline on its first command.
        is_negated = stages[0].node is not None and stages[0].node.type == "negated_command"
        return _Outcome(comparisons.negation(outcome.succeeds) if is_negated else outcome.succeeds, outcome.output)

    def _stage(self, stage: Stage, start: int) -> _Outcome:
        """``start``: the index of the first command of its pipeline."""
        self._line.count_stage()
        Limit.REDIRECTIONS.check(len(stage.redirects))
        outer = self._stdin, self._typed, self._line.input_sources
        written = [change for redirect in stage.redirects for change in self._redirect(redirect)]
        self._line.input_sources |= self._line.sources_since(start, stage.redirects)
        if changes := file_changes.recorded(written, self._disk):
            position = len(self._line.commands)
            self._line.commands.append(ShellCommand([], self._scope.directory, changes))
        if stage.node is None:
            outcome = _SILENT
        elif stage.node.type == "command":
            outcome = self._command(stage.node, stage.words)
        else:
            outcome = self._compound(stage.node)
        self._stdin, self._typed, self._line.input_sources = outer
        sources = self._operands_since(start) if changes else frozenset()
        if changes:
            # As with `mv`, a file is only edited if what replaces it was made from it: `sed … a >tmp && cat tmp >a`.
            origins = {origin for source in sources for origin in self._disk.made_from.get(source, ())}
            edits = tuple(change._replace(kind="edits") if change.path in origins else change for change in changes)
            redirection = self._line.commands[position]
            self._line.commands[position] = redirection._replace(changes=edits, input=self._typed_since(start))
        for change in changes:
            kept = self._disk.made_from.get(change.path, ()) if change.kind == "edits" else ()
            self._disk.made_from[change.path] = sources.union(kept) - {change.path}
        return outcome._replace(output=_unknown) if any(map(_takes_output, stage.redirects)) else outcome

    def _typed_since(self, start: int) -> tuple[str, ...]:
        """The arguments and the input of the commands from ``start`` on, which may end up in their output."""
        commands = self._line.commands[start : start + _MAX_TYPED_COMMANDS]
        texts = (text for command in commands for text in (*command.words[1:_MAX_TYPED_WORDS], *command.input))
        return tuple(dict.fromkeys(filter(None, texts)))

    def _operands_since(self, start: int) -> frozenset[str]:
        """The files that the commands from ``start`` on may have read. Git reads other versions of them."""
        commands = (command for command in self._line.commands[start:] if command.program not in ("git", "echo"))
        words = ((one.directory, word) for one in commands for word in one.words[1:] if word and "\n" not in word)
        return frozenset(joined(directory, word) for directory, word in words)

    def _redirect(self, node: Node) -> list[FileChange]:
        if node.type != "file_redirect":
            text = self._input(node)
            self._stdin = lambda: text
            self._typed = (text_of(node) if text is None else text,)
            return []
        operator = syntax.operator_of(node)
        targets = syntax.adjacent(node.children_by_field_name("destination"))
        if not targets or operator.endswith("-"):
            return []
        if operator == "<" and text_of(targets[0][0]).startswith("<("):
            self._stdin = self._subshell()._sequence(targets[0][0].children).output
            self._typed = ()
            return []
        words = expansion.words(targets[0], self)
        target = words[0] if len(words) == 1 else None
        if ">" not in operator:
            self._stdin = _unknown
            self._typed = (target,) if target else ()
        if ">" not in operator or (operator == ">&" and target and (target.isdecimal() or target == "-")):
            return []
        path = self._disk.followed(self._disk.path(self._scope.directory, target))
        return [FileChange("edits" if ">>" in operator else "overwrites", path)]

    def _input(self, node: Node) -> Word:
        """The text of a here-string or a here-document."""
        if node.type == "herestring_redirect":
            text = expansion.value(syntax.adjacent(node.named_children)[-1], self) if node.named_children else None
            return text and f"{text}\n"
        parts = {part.type: part for part in node.named_children}
        if "heredoc_body" not in parts:
            return ""
        if any(quote in text_of(parts.get("heredoc_start")) for quote in "'\"\\"):
            return text_of(parts["heredoc_body"])
        return expansion.document(parts["heredoc_body"], self)

    def _compound(self, node: Node) -> _Outcome:
        match node.type:
            case "subshell":
                subshell = self._subshell()
                subshell._scope.on_exit = ""
                outcome = subshell._sequence(node.children)
                subshell.run_to_exit("")
                return outcome
            case "variable_assignment" | "variable_assignments" | "declaration_command" | "unset_command":
                self._declare(node)
                return _SILENT
            case "function_definition":
                if body := node.child_by_field_name("body"):
                    self._scope.functions = {**self._scope.functions, text_of(node.child_by_field_name("name")): body}
                    self._scope.check_size()
                return _SILENT
            case "for_statement":
                self._for(node)
            case "while_statement" | "c_style_for_statement":
                self._while(node)
            case "if_statement" | "case_statement":
                return _Outcome(continues=self._branches(node))
            case "compound_statement" | "do_group" | "ERROR":
                return self._sequence(node.children)
            case "negated_command":
                outcome = self._sequence(node.children)
                return _Outcome(comparisons.negation(outcome.succeeds), outcome.output)
            case "test_command":
                return _Outcome(self._condition(node))
            case "command_substitution" | "process_substitution":
                self.substitute(node)
            case _:
                expansion.run_substitutions(node, self)
        return _Outcome()

    def _condition(self, node: Node) -> bool | None:
        """Whether ``[ … ]`` succeeds."""
        parts = node.children[1:-1]
        while parts and parts[-1].type == "unary_expression":
            parts[-1:] = parts[-1].children
        if any(part.type.endswith("_expression") for part in parts):
            return comparisons.holds(node, self, self._line.items, self._disk)
        return self._file_test(self._words(parts), self._scope.directory)

    def _file_test(self, words: list[Word], directory: str) -> bool | None:
        """So that ``[ -f .env ] || cp .env.example .env`` overwrites nothing."""
        negated = words[:1] == ["!"]
        match words[negated:]:
            case [str(test), word] if (passes := self._disk.passes(test, self._disk.path(directory, word))) is not None:
                if self._disk.uncertain:  # the file may be gone by then, and the other branch run
                    self._add([None], directory, {})
                return passes != negated
        return None

    def _branches(self, node: Node) -> bool:
        """Read the branches that may run, and tell whether that is certain to end in a ``continue``.

        Every branch starts from the same scope. Afterwards only what all agree on is known.
        """
        chosen = comparisons.chosen_case(node, self, self._line.items) if node.type == "case_statement" else None
        if chosen is not None:
            return self._sequence(chosen).continues
        return self._conditional(node.children)

    def _conditional(self, parts: Sequence[Node]) -> bool:
        """As `_branches`, for the parts of a statement, or those from an ``elif`` on."""
        then = next((at for at, part in enumerate(parts) if part.type in ("then", "in")), 0)
        holds = self._holds(parts[:then])
        rest = parts[then:]
        branches = [[part for part in rest if part.type not in _BRANCHES]]
        branches += [part.children for part in rest if part.type in _BRANCHES]
        if holds:
            return self._sequence(branches[0]).continues
        clauses = [part for part in rest if part.type in _BRANCHES]
        if holds is False and clauses:
            if clauses[0].type == "else_clause":
                return self._sequence(clauses[0].children).continues
            if clauses[0].type == "elif_clause":
                return self._conditional([*clauses[0].children, *clauses[1:]])
        before = self._scope
        ends = [] if any(part.type == "else_clause" for part in rest) else [before]
        if holds is not None:
            branches = branches[1:]
        for branch in branches:
            self._scope = before.copy()
            self._sequence(branch)
            ends.append(self._scope)
        for end in ends:
            self._scope.merge(end)
        return False

    def _holds(self, condition: Sequence[Node]) -> bool | None:
        """Run the condition of an ``if``. Only a bare ``true`` is certain: ``sudo -n true`` or ``true <a`` can fail."""
        succeeds = self._sequence(condition).succeeds
        match [part for part in condition if part.is_named]:
            case [only] if only.type == "command" and text_of(only) not in self._scope.functions:
                return _CONSTANT_CONDITIONS.get(text_of(only), succeeds)
        return succeeds

    def _while(self, node: Node) -> None:
        """A second round stands for all later ones, without what the first has changed."""
        if self._read_lines(node):
            return
        before = self._scope.copy()
        self._round(node.children, repeats=True)
        self._scope.merge(before)
        if (self._scope.directory, self._scope.variables) != (before.directory, before.variables):
            before = self._scope.copy()
            self._round(node.children, repeats=True)
            self._scope.merge(before)

    def _round(self, parts: Sequence[Node], values: Sequence[Word] = (), *, repeats: bool) -> None:
        """Read one round of a loop, whose variables have ``values``. ``repeats``: it stands for any number of them."""
        outer = self._line.repeats, self._line.loop_items, self._is_in_loop
        self._line.repeats |= repeats
        self._line.loop_items += tuple(value for value in values if value and value in self._line.patterns)
        self._is_in_loop = True
        self._sequence(parts)
        self._line.repeats, self._line.loop_items, self._is_in_loop = outer

    def _read_lines(self, node: Node) -> bool:
        """Run ``while read NAME…`` once for each line. False if the loop is another, or its input is unknown."""
        body = node.child_by_field_name("body")
        loop = _READ_LOOP.match(text_of(node))
        text = self._stdin() if loop else None
        if not loop or not body or text is None or "\\" in text or text.count("\n") > _MAX_ROUNDS:
            return False
        names = loop["names"].split()
        for line in text.split("\n")[:-1]:
            is_split = len(names) > 1 and not loop["whole"]
            value = line if loop["whole"] else line.strip(" \t")
            fields = re.split(r"[ \t]+", value, maxsplit=len(names) - 1) if is_split else [value]
            self._line.patterns.update(fields)
            for name, field_text in zip_longest(names, fields, fillvalue=""):
                self._scope.variables[name] = (field_text,)
            self._scope.check_size()
            self._stdin = _unknown
            self._round([body], fields, repeats=False)
        for name in names:
            self._scope.variables.pop(name, None)
        return True

    def _for(self, node: Node) -> None:
        name = text_of(node.child_by_field_name("variable"))
        body = node.child_by_field_name("body")
        if any(part.type == "in" for part in node.children):
            values = self._words(node.children_by_field_name("value"))
            self._line.sources.assign(name, self._sources)
        else:
            values = [*(self.variable("@") or [None])]
        if len(values) > _MAX_ROUNDS:
            values[_MAX_ROUNDS:] = [None]  # one round with an unknown value stands for the rest
        for value in values if body else ():
            self._scope.variables[name] = (value,)
            self._line.outlines.assign(name)
            self._round([body] if body else [], [value], repeats=value is None)

    def _declare(self, node: Node) -> None:
        """An assignment, or ``export``, ``local``, ``unset`` and the like."""
        parts = [node] if node.type == "variable_assignment" else node.named_children
        keyword = node.children[0].type if node.children else ""
        exports = keyword == "export" or "-x" in map(text_of, parts)
        for part, *rest in syntax.adjacent(parts):
            name = self._assign(part, *rest) if part.type == "variable_assignment" else text_of(part)
            if part.type != "variable_assignment":
                expansion.run_substitutions(part, self)
            if keyword == "unset":
                self._scope.variables[name] = ("",)
            if (exports or keyword == "unset") and name.isidentifier():
                self._scope.exported |= {name}
            self._scope.check_size()

    def _assign(self, node: Node, *rest: Node) -> str:
        """Returns the name of the variable. ``rest``: what tree-sitter has split off the value."""
        name, bracket, _ = text_of(node.child_by_field_name("name")).partition("[")
        value = node.child_by_field_name("value")
        start = len(self._line.commands)
        if value and value.type == "array":
            values = self._words(value.named_children)
        else:
            values = [expansion.value([value, *rest], self) if value else ""]
        appends = any(part.type == "+=" for part in node.children)
        self._line.sources.assign(name, self._line.sources_since(start, [node, *rest]))
        is_one_word = len(values) == 1 and not (appends or bracket)
        self._line.outlines.assign(name, self._outline([value, *rest]) if value and is_one_word else "")
        self._scope.variables[name] = (None,) if appends or bracket or node.has_error else tuple(values)
        self._scope.check_size()
        return name

    def _outline(self, word: Sequence[Node]) -> str:
        return self._line.outlines.of("".join(map(text_of, word)), self._scope)

    def _words(self, nodes: list[Node], *, assigns: bool = False) -> list[Word]:
        """``assigns``: the program takes ``NAME=VALUE``, which stays one word even if the value is unknown."""
        words: list[Word] = []
        outlines = []
        start = len(self._line.commands)
        for group in syntax.adjacent([node for node in nodes if node.type != "comment"]):
            expanded = expansion.words(group, self)
            assignment = wrappers.ASSIGNMENT.match(text_of(group[0])) if assigns and expanded == [None] else None
            words += [assignment[0] + wrappers.UNKNOWN_VALUE] if assignment else expanded
            if expanded == [None]:
                outlines.append(self._outline(group))
        self._outlines = tuple(outlines)
        self._sources = self._line.sources_since(start, nodes)
        return [*words[:_MAX_WORDS], None] if len(words) > _MAX_WORDS else words

    def _command(self, node: Node, more: list[Node]) -> _Outcome:
        """Run a simple command: assign, expand its words, and call it. ``more``: its arguments after a redirection."""
        assignments, parts = _assignments_and_words(node)
        prefix = self._subshell() if assignments and parts else self
        assigned = [prefix._assign(*group) for group in assignments]
        env = self._scope.environment() | {name: next(iter(prefix.variable(name) or ()), None) for name in assigned}
        for part in parts:
            if part.type == "subshell":  # time ( … )
                return self._compound(part)
        name = text_of(node.child_by_field_name("name"))
        self._searches = self._needs_arguments(name)
        words = self._words([*parts, *more], assigns=name in ("env", "sudo") and name not in self._scope.functions)
        self._searches = True
        if words and words[0] in self._scope.functions:
            return self._call(words[0] or "", words[1:])
        if words == ["continue"] and self._is_in_loop and not self._calling:
            return _Outcome(True, str, continues=True)
        return self._run(words, self._scope.directory, env)

    def _needs_arguments(self, program: str) -> bool:
        """Are the program's arguments worth a search of the disk?"""
        filters = program == "grep" and self._stdin is not _unknown
        return program not in READERS or program in _NEED_ARGUMENTS or program in SIGNALLERS or filters

    def _call(self, name: str, parameters: list[Word]) -> _Outcome:
        if name in self._calling:
            return self._script(None)
        outer = self._scope.copy()
        body = self._scope.functions[name]
        self._calling.add(name)
        self._scope.variables["@"] = tuple(parameters)
        outcome = self._sequence([body])
        self._calling.remove(name)
        if b"local" in (body.text or b""):
            self._scope.variables = {
                key: known for key, known in self._scope.variables.items() if outer.variables.get(key) == known
            }
        self._scope.variables["@"] = outer.variables.get("@", (None,))
        return outcome

    def _run(self, typed: list[Word], directory: str, env: dict[str, Word]) -> _Outcome:
        """Run a program, and whatever it starts."""
        words, moves, more = wrappers.unwrapped(typed)
        env = env | more
        for move in moves:
            if move is wrappers.DirectoryChange.INTO_PRIVATE_COPY:
                directory = private_copies.enter(directory, self._disk)
            elif isinstance(move, new_worktrees.IntoWorktree):
                directory = new_worktrees.enter(directory, move, self._disk)
            else:
                directory = self._disk.path(directory, move)
        if not words:
            return _SILENT
        if words[0] in ("cd", "pushd", "popd") and not moves:
            succeeds = self._scope.change_directory(words, self._disk)
            self._add(words, self._scope.directory, env)
            return _Outcome(succeeds, str if words[0] == "cd" else _unknown)
        if words[0] == "test":
            return _Outcome(self._file_test(words[1:], directory), str)
        self._scope.run_builtin(words)
        if words[0] in ("read", "mapfile", "readarray"):
            self._read_variables(words)
        outcome = self._run_started(words, directory, env)
        self._add(words, directory, env, launchers=typed[: -len(words)])
        stdin = self._stdin
        position = len(self._line.commands) - 1
        outcome = outcome or _Outcome(self._finds_item(words), cache(lambda: self._output(position, stdin)))
        return outcome._replace(proves=outcome.proves | 1 << position)

    def _read_variables(self, words: list[Word]) -> None:
        """Note what a builtin reads from its input. Only the values of ``mapfile -t NAME`` are worked out."""
        for word in words[1:]:
            self._line.outlines.assign(word or "")
            self._line.sources.assign(word or "", self._line.input_sources)
        match words:
            case ["mapfile" | "readarray", "-t", str(name)] if text := self._stdin():
                self._scope.variables[name] = tuple(text.removesuffix("\n").split("\n"))
                self._scope.check_size()

    def _finds_item(self, words: list[Word]) -> bool | None:
        """Whether a ``grep`` of a loop's item succeeds, as in ``echo "$b" | grep -q tmp``. None for other commands."""
        if words[0] not in _GREPS or None in words or not self._typed:
            return None
        items = self._line.items
        text = self._stdin() if items.is_current(self._typed[-1].strip()) else None
        if text is None or not items.is_current(text.strip()):
            return None
        return text_filters.grep_succeeds([*map(str, words)], text, self._disk)

    def _output(self, position: int, stdin: Output) -> Word:
        """What the command at ``position`` in the line prints."""
        command = self._line.commands[position]
        text = output_of(command.words, command.directory, self._disk, stdin)
        if text is None and self._line.may_delete:
            text = found_after_move(command.words, command.directory, self._disk)
            if text:  # an unknown command stands for what is done to the files that may be there too
                self._add([None], command.directory, {})
        if text is None and self._line.lists_processes:
            text = process_listings.output_of(command, self._line.commands[:position])
        self.budget.spend(characters=len(text or ""))
        if text is not None or None in command.words:
            return text
        if command.program != "git":
            text = text_filters.output_of([*map(str, command.words)], stdin, self._disk)
        elif self._line.asks_git:
            text = listings.output_of(command, self._line.commands[:position])
        self._line.patterns.update((text or "").split(), (text or "").splitlines())
        return text

    def _run_started(self, words: list[Word], directory: str, env: dict[str, Word]) -> _Outcome | None:
        """Run what a shell, ``eval``, ``xargs`` or ``find`` starts. Returns the outcome of a script."""
        program = program_of(words)
        if program in wrappers.SHELLS:
            script = wrappers.script_of(words)
            if script.from_input or script.text is not None:
                scope = self._scope.child(directory, env, script.parameters)
                child = _Shell(self._line, scope, self._depth, _unknown if script.from_input else self._stdin)
                return child.run_to_exit(self._stdin() if script.from_input else script.text)
        elif program == "eval":
            return self._script(None if None in words else " ".join(map(str, words[1:])))
        elif program == "xargs":
            started = wrappers.xargs_commands(words, None)
            if not all(map(_is_reader, started)):
                started = wrappers.xargs_commands(words, self._stdin())
            self._run_each(started, words, directory, env)
        elif program == "find":
            self._find(words, directory, env)
        return None

    def _find(self, words: list[Word], directory: str, env: dict[str, Word]) -> None:
        asked = find.search(words)
        for action in asked.actions:
            if not all(map(_is_reader, find.commands_of(action, [None]))):
                elsewhere = action[0] in ("-execdir", "-okdir")
                paths: list[Word] = [None] if elsewhere else find.found_by(asked, directory, self._disk)
                self._run_each(find.commands_of(action, paths), words, "" if elsewhere else directory, env)

    def _run_each(self, started: list[list[Word]], starter: list[Word], directory: str, env: dict[str, Word]) -> None:
        typed = set(starter)
        self._line.outlines.assign(wrappers.UNKNOWN_ITEM)
        for words in started:
            self._line.count_stage()
            self._line.patterns.update(word for word in words if word and word not in typed)
            self._subshell(_unknown)._run(words, directory, env)

    def _add(self, words: list[Word], directory: str, env: dict[str, Word], launchers: Sequence[Word] = ()) -> None:
        patterns = frozenset(word for word in words if word and word in self._line.patterns)
        changes = file_changes.changes_of(words, directory, self._disk, patterns)
        order = Order(len(self._line.commands), self._line.succeeded, self._line.repeats)
        command = ShellCommand(words, directory, changes, patterns, env, self._disk.new_checkouts, self._typed, order)
        applies = reversed_patches.source_of(command, self._line.commands)
        sources = self._sources | self._line.input_sources
        command = command._replace(
            outlines=self._outlines, sources=sources, applies=applies, launchers=tuple(launchers)
        )
        if self._disk.originals:
            command = new_worktrees.with_origin(command, self._disk)
        self._line.commands.append(command)
        self._line.count_stage()
        if made := made_checkout(command):
            self._disk.add(made, directory=True)
            self._disk.new_checkouts += (made,)
            Limit.NEW_CHECKOUTS.check(len(self._disk.new_checkouts))
        if not self._disk.uncertain:
            self._disk.uncertain = writes_besides(command) != "nothing"


def _is_reader(words: list[Word]) -> bool:
    return program_of(words) in READERS and program_of(words) not in SIGNALLERS


def _assignments_and_words(command: Node) -> tuple[list[list[Node]], list[Node]]:
    """Split a command into the nodes of each ``NAME=VALUE`` before it, and those of its words."""
    groups = syntax.adjacent([part for part in command.children if part.type not in syntax.REDIRECTS])
    assignments = [group for group in groups if group[0].type == "variable_assignment"]
    parts = [part for group in groups if group[0].type != "variable_assignment" for part in group]
    return assignments, parts


def _ends_with_grep(stages: Sequence[Stage]) -> bool:
    last = stages[-1].node if stages else None
    return last is not None and text_of(last.child_by_field_name("name")) in _GREPS


def _takes_output(redirect: Node) -> bool:
    return ">" in syntax.operator_of(redirect) and text_of(redirect.child_by_field_name("descriptor")) in ("", "1")


def _concatenated(outputs: Sequence[Output]) -> Word:
    texts = []
    for output in outputs:
        if (text := output()) is None:
            return None
        texts.append(text)
    return "".join(texts)
