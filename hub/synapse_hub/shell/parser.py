"""Work out which programs a shell command line would run, where, with which arguments, and on which files.

An agent's command has to be checked before it runs. So this module simulates the shell, and "run" below always means
"simulate". For ``cd src && rm *.pyc``, it follows the ``cd``, expands the wildcard, and reports an ``rm`` of those
files. Start at `read`.

A word whose value cannot be known in advance, such as a variable that the line does not set, is None. A command whose
only word is None stands for code that could do anything. Commands are assumed to succeed unless they certainly fail.
Every branch that may run is simulated.

`_Shell` follows the grammar: a script is a sequence of ``&&``/``||`` lists, a list consists of pipelines, and a
pipeline consists of "stages".
"""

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

_MAX_ITERATIONS = 100
_MAX_WORDS = 200_000
# Limits on what `ShellCommand.input` takes from earlier commands.
_MAX_INPUT_COMMANDS = 100
_MAX_INPUT_WORDS = 200
_MAX_STAGES = 3 * MAX_COMMAND_STEPS
# Matches the start of a loop such as `while IFS= read -r name; do`. With `IFS=`, a line is not split or trimmed.
_READ_LOOP = re.compile(r"while\s+(?P<whole>IFS=\s+)?read\s+(-r\s+)?(?P<names>\w+( +\w+)*)\s*[;\n]\s*do\s")
_DELETING_PROGRAM = re.compile(r"\b(rm|unlink|rimraf|trash|shred|truncate)\b")
_GREPS = ("grep", "egrep")
_BRANCHES = ("elif_clause", "else_clause", "case_item")
_CONSTANT_CONDITIONS = {"true": True, ":": True, "false": False}
# `READERS` are programs that write no file, so wildcards in their arguments are usually not worth expanding. The
# arguments of these programs are needed anyway. `_needs_arguments` has further exceptions.
_NEED_ARGUMENTS = ("cd", "pushd", "echo", "printf", "set", "realpath", "readlink", "dirname", "basename", "env", "exec")


def read(line: str, directory: str, *, asks_git: bool = False) -> list[ShellCommand]:
    """Return the commands that ``line`` would run, in order, if it is started in ``directory``.

    With ``asks_git``, the checkout is read if later words depend on the output of a Git query, as in ``git branch |
    xargs git branch -D`` (see `listings`). The process table is then read too, if the line contains ``kill``.

    Raises: TooComplex; CheckoutError, but only with ``asks_git``.
    """
    if len(line) > MAX_COMMAND_CHARACTERS:
        raise TooComplex(f"the command has more than {MAX_COMMAND_CHARACTERS:,} characters. Split it")
    budget = Budget()
    may_delete = bool(_DELETING_PROGRAM.search(line))
    state = _Line(asks_git, budget, Disk(budget), lists_processes=asks_git and "kill" in line, may_delete=may_delete)
    try:
        _Shell(state, ShellScope(directory, {"HOME": (os.path.expanduser("~"),)}), 0).run_to_exit(line)
    except RecursionError:
        raise TooComplex("the command is nested too deeply. Simplify it") from None
    return state.commands


def _unknown() -> None:
    return None


class _Outcome(NamedTuple):
    """The result of simulating a command or a group of commands.

    Attributes:
        succeeds: whether the exit status is 0, or None if that is unknown.
        output: a function that computes the standard output, or returns None if that is unknown.
        implied_successes: a bit mask over `_Line.commands`. If this succeeds, those commands have succeeded too.
        continues: true if a ``continue`` is certain to skip the rest of the loop's iteration.
    """

    succeeds: bool | None = None
    output: Output = _unknown
    implied_successes: int = 0
    continues: bool = False


# The outcome of a command that prints nothing. Here and below, `str` serves as a function that returns "".
_SILENT = _Outcome(None, str)


@dataclass
class _Line:
    """The state that all shells and subshells of one command line share.

    Attributes:
        lists_processes: the process table may be read, to find out what a ``kill`` would hit.
        may_delete: the line mentions a program that deletes files, such as ``rm``.
        commands: the commands found so far.
        patterns: the words that came from wildcards and searches.
        outlines: describes unknown words by their text, with placeholders for the unknown parts.
        sources: tracks which commands' output each variable may contain.
        succeeded: a bit mask of the commands that must have succeeded for the current command to run.
        repeats: true inside a loop with an unknown number of iterations.
        loop_items: the current values of the enclosing loops' variables, if they are in ``patterns``.
        input_sources: a bit mask of the commands whose output the current stage reads; see `word_sources`.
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
        """Return a bit mask of the commands whose output may be in ``words``.

        ``start`` is the index of the first command that ran while the words were expanded, as in ``$(…)``.
        """
        return self.sources.of(self.commands[start:], words)

    def count_stage(self) -> None:
        self.stages += 1
        if len(self.commands) > MAX_COMMAND_STEPS or self.stages > _MAX_STAGES:
            raise TooComplex(f"the command has more than {MAX_COMMAND_STEPS:,} steps. Split it")
        self.budget.spend()


class _Shell:
    """Simulates one shell process or subshell. ``depth`` is the number of scripts that enclose it.

    `variable`, `substitute` and `matches` implement the protocol `expansion.Shell`.
    """

    def __init__(self, line: _Line, scope: ShellScope, depth: int, stdin: Output = _unknown) -> None:
        self.budget = line.budget
        self._line = line
        self._disk = line.disk
        self._scope = scope
        self._depth = depth
        self._stdin = stdin
        # Text in the command line that may reach standard input; see `ShellCommand.input`.
        self._input_texts: tuple[str, ...] = ()
        # These two describe the words that `_words` expanded last; see `ShellCommand.outlines` and `.sources`.
        self._outlines: tuple[str, ...] = ()
        self._sources = 0
        self._is_in_loop = False
        # False while expanding arguments that are not worth a search of the disk.
        self._may_search = True
        self._active_functions = set[str]()

    def run_to_exit(self, script: Word) -> _Outcome:
        """Run a script, and then the shell's EXIT trap."""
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
        text = outcome.output() if self._may_search else None
        return text and text.rstrip("\n")

    def matches(self, pattern: str) -> list[str] | None:
        if not self._may_search:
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
        subshell._active_functions = self._active_functions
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
        # The shell may understand text that tree-sitter cannot parse, so record an unknown command.
        if tree.has_error:
            self._add([None], self._scope.directory, {})
        return outcome

    def _sequence(self, parts: Sequence[Node]) -> _Outcome:
        """Run statements in order. ``parts`` also has the punctuation between them, such as ``;`` and ``&``."""
        outcome, implied_successes = _SILENT, 0
        outputs = []
        for statement, following in zip_longest(parts, parts[1:]):
            if statement.is_named:
                in_background = following is not None and following.type == "&"
                outcome = (self._subshell() if in_background else self)._list(statement)
                implied_successes = 0 if in_background else outcome.implied_successes
                outputs.append(outcome.output)
                if outcome.continues:
                    break
        return _Outcome(outcome.succeeds, lambda: _concatenated(outputs), implied_successes, outcome.continues)

    def _list(self, statement: Node) -> _Outcome:
        """Run a list of pipelines that are joined by ``&&`` and ``||``."""
        succeeds: bool | None = True
        outputs = []
        succeeded_before, implied_successes = self._line.succeeded, 0
        for operator, stages in syntax.pipelines(statement):
            if (operator, succeeds) in (("&&", False), ("||", True)):
                continue
            # In `a || cd src`, the `cd` may or may not run. Save the scope, and afterwards keep only what is true in
            # both cases.
            scope_if_skipped = self._scope.copy() if operator == "||" and succeeds is None else None
            self._line.succeeded = succeeded_before if operator == "||" else succeeded_before | implied_successes
            outcome = self._pipeline(stages)
            if outcome.continues and succeeds is not None:
                self._line.succeeded = succeeded_before
                return outcome
            implied_successes = 0 if operator == "||" else implied_successes | outcome.implied_successes
            if scope_if_skipped:
                self._scope.merge(scope_if_skipped)
            # Even if the status so far is unknown, a success after `||` or a failure after `&&` decides the result.
            certain = succeeds is not None or outcome.succeeds is (operator == "||")
            succeeds = outcome.succeeds if certain else None
            outputs.append(_unknown if scope_if_skipped else outcome.output)
        self._line.succeeded = succeeded_before
        return _Outcome(succeeds, lambda: _concatenated(outputs), implied_successes)

    def _pipeline(self, stages: Sequence[Stage]) -> _Outcome:
        Limit.PIPELINE.check(len(stages))
        start = len(self._line.commands)
        if len(stages) == 1:
            return self._stage(stages[0], start)
        outcome = _Outcome(None, self._stdin)
        for stage in stages:
            subshell = self._subshell(outcome.output)
            subshell._input_texts = self._input_texts_since(start)
            outcome = subshell._stage(stage, start)
        # With `pipefail`, an earlier stage may decide the exit status. So the status counts as unknown, unless the
        # pipeline ends with a grep.
        if not _ends_with_grep(stages):
            return _Outcome(None, outcome.output)
        # In `! a | b`, tree-sitter attaches the `!` to the first command, though it negates the whole pipeline.
        is_negated = stages[0].node is not None and stages[0].node.type == "negated_command"
        return _Outcome(comparisons.negation(outcome.succeeds) if is_negated else outcome.succeeds, outcome.output)

    def _stage(self, stage: Stage, start: int) -> _Outcome:
        """Run one stage of a pipeline and its redirections. ``start`` is the index of the pipeline's first command."""
        self._line.count_stage()
        Limit.REDIRECTIONS.check(len(stage.redirects))
        outer = self._stdin, self._input_texts, self._line.input_sources
        written = [*self._redirect(redirect) for redirect in stage.redirects]
        self._line.input_sources |= self._line.sources_since(start, stage.redirects)
        # Files that redirections write are recorded as a separate command without words, before the command itself.
        if changes := file_changes.recorded(written, self._disk):
            position = len(self._line.commands)
            self._line.commands.append(ShellCommand([], self._scope.directory, changes))
        if stage.node is None:
            outcome = _SILENT
        elif stage.node.type == "command":
            outcome = self._command(stage.node, stage.words)
        else:
            outcome = self._compound(stage.node)
        self._stdin, self._input_texts, self._line.input_sources = outer
        files_read = self._operands_since(start) if changes else frozenset()
        if changes:
            # `sed … a >tmp && cat tmp >a` overwrites `a` with content that was made from `a`. That counts as an edit,
            # as it does with `mv tmp a`. Any other content replaces the file.
            origins = {*self._disk.made_from.get(source, ()) for source in files_read}
            edits = tuple(change._replace(kind="edits") if change.path in origins else change for change in changes)
            redirection = self._line.commands[position]
            self._line.commands[position] = redirection._replace(changes=edits, input=self._input_texts_since(start))
        for change in changes:
            earlier_origins = self._disk.made_from.get(change.path, ()) if change.kind == "edits" else ()
            self._disk.made_from[change.path] = files_read.union(earlier_origins) - {change.path}
        return outcome._replace(output=_unknown) if any(map(_redirects_stdout, stage.redirects)) else outcome

    def _input_texts_since(self, start: int) -> tuple[str, ...]:
        """Return the arguments and input of the commands from index ``start`` on. Their output may contain these."""
        commands = self._line.commands[start : start + _MAX_INPUT_COMMANDS]
        texts = (text for command in commands for text in (*command.words[1:_MAX_INPUT_WORDS], *command.input))
        return tuple(dict.fromkeys(filter(None, texts)))

    def _operands_since(self, start: int) -> frozenset[str]:
        """Return the files that the commands from index ``start`` on may have read.

        Git's arguments do not count, because Git reads other versions of the files than those on disk.
        """
        commands = (command for command in self._line.commands[start:] if command.program not in ("git", "echo"))
        words = ((one.directory, word) for one in commands for word in one.words[1:] if word and "\n" not in word)
        return frozenset(joined(directory, word) for directory, word in words)

    def _redirect(self, node: Node) -> list[FileChange]:
        """Apply a redirection. Update the standard input, or return the change to the file that is written."""
        if node.type != "file_redirect":
            text = self._input(node)
            self._stdin = lambda: text
            self._input_texts = (text_of(node) if text is None else text,)
            return []
        operator = syntax.operator_of(node)
        targets = syntax.adjacent(node.children_by_field_name("destination"))
        if not targets or operator.endswith("-"):
            return []
        if operator == "<" and text_of(targets[0][0]).startswith("<("):
            self._stdin = self._subshell()._sequence(targets[0][0].children).output
            self._input_texts = ()
            return []
        words = expansion.words(targets[0], self)
        target = words[0] if len(words) == 1 else None
        if ">" not in operator:
            self._stdin = _unknown
            self._input_texts = (target,) if target else ()
        if ">" not in operator or (operator == ">&" and target and (target.isdecimal() or target == "-")):
            return []
        path = self._disk.followed(self._disk.path(self._scope.directory, target))
        return [FileChange("edits" if ">>" in operator else "overwrites", path)]

    def _input(self, node: Node) -> Word:
        """Return the text of a here-string or a here-document."""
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
        """Run anything other than a simple command, such as a loop, a subshell or an assignment."""
        match node.type:
            case "subshell":
                subshell = self._subshell()
                subshell._scope.on_exit = ""
                outcome = subshell._sequence(node.children)
                # Run only the EXIT trap that the subshell has set, if any.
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
        """Return whether a ``[ … ]`` test succeeds, or None if that is unknown."""
        parts = node.children[1:-1]
        while parts and parts[-1].type == "unary_expression":
            parts[-1:] = parts[-1].children
        if any(part.type.endswith("_expression") for part in parts):
            return comparisons.holds(node, self, self._line.items, self._disk)
        return self._file_test(self._words(parts), self._scope.directory)

    def _file_test(self, words: list[Word], directory: str) -> bool | None:
        """Return whether a test such as ``-f FILE`` succeeds, or None if that is unknown.

        Without this, ``[ -f .env ] || cp .env.example .env`` would seem to overwrite an existing file.
        """
        negated = words[:1] == ["!"]
        match words[negated:]:
            case [str(test), word] if (passes := self._disk.passes(test, self._disk.path(directory, word))) is not None:
                # An earlier command may have changed unknown files. The tested file could be gone by now, and the other
                # branch would run. Record an unknown command to stand for that branch.
                if self._disk.uncertain:
                    self._add([None], directory, {})
                return passes != negated
        return None

    def _branches(self, node: Node) -> bool:
        """Run each branch of an ``if`` or ``case`` that may be taken. Return true if a ``continue`` is certain.

        Every branch starts from the same scope. Afterwards the scope keeps only the values on which all branches agree.
        """
        chosen = comparisons.chosen_case(node, self, self._line.items) if node.type == "case_statement" else None
        if chosen is not None:
            return self._sequence(chosen).continues
        return self._conditional(node.children)

    def _conditional(self, parts: Sequence[Node]) -> bool:
        """Do the work of `_branches`. ``parts`` are the nodes of a whole statement, or those from an ``elif`` on."""
        body_start = next((index for index, part in enumerate(parts) if part.type in ("then", "in")), 0)
        is_true = self._holds(parts[:body_start])
        rest = parts[body_start:]
        branches = [[part for part in rest if part.type not in _BRANCHES]]
        branches += [part.children for part in rest if part.type in _BRANCHES]
        if is_true:
            return self._sequence(branches[0]).continues
        clauses = [part for part in rest if part.type in _BRANCHES]
        if is_true is False and clauses:
            if clauses[0].type == "else_clause":
                return self._sequence(clauses[0].children).continues
            if clauses[0].type == "elif_clause":
                return self._conditional([*clauses[0].children, *clauses[1:]])
        scope_before = self._scope
        end_scopes = [] if any(part.type == "else_clause" for part in rest) else [scope_before]
        if is_true is not None:
            branches = branches[1:]
        for branch in branches:
            self._scope = scope_before.copy()
            self._sequence(branch)
            end_scopes.append(self._scope)
        for end_scope in end_scopes:
            self._scope.merge(end_scope)
        return False

    def _holds(self, condition: Sequence[Node]) -> bool | None:
        """Run the condition of an ``if``. Return whether it succeeds, or None if that is unknown."""
        succeeds = self._sequence(condition).succeeds
        # Only a bare `true`, `:` or `false` counts as constant, because `sudo -n true` or `true <a` can fail.
        match [part for part in condition if part.is_named]:
            case [only] if only.type == "command" and text_of(only) not in self._scope.functions:
                return _CONSTANT_CONDITIONS.get(text_of(only), succeeds)
        return succeeds

    def _while(self, node: Node) -> None:
        """Run a ``while`` loop or a C-style ``for`` loop."""
        if self._read_lines(node):
            return
        before = self._scope.copy()
        self._iteration(node.children, repeats=True)
        self._scope.merge(before)
        # If the first iteration changed a variable or the directory, that value is now unknown. Run the body once more
        # with the unknown values, to stand for all later iterations.
        if (self._scope.directory, self._scope.variables) != (before.directory, before.variables):
            before = self._scope.copy()
            self._iteration(node.children, repeats=True)
            self._scope.merge(before)

    def _iteration(self, parts: Sequence[Node], values: Sequence[Word] = (), *, repeats: bool) -> None:
        """Run one iteration of a loop whose variables have ``values``.

        With ``repeats``, this iteration stands for any number of iterations.
        """
        outer = self._line.repeats, self._line.loop_items, self._is_in_loop
        self._line.repeats |= repeats
        self._line.loop_items += tuple(value for value in values if value and value in self._line.patterns)
        self._is_in_loop = True
        self._sequence(parts)
        self._line.repeats, self._line.loop_items, self._is_in_loop = outer

    def _read_lines(self, node: Node) -> bool:
        """Run a ``while read NAME…`` loop once for each line of its input.

        Return false if this is another kind of loop, or if its input is unknown.
        """
        body = node.child_by_field_name("body")
        loop = _READ_LOOP.match(text_of(node))
        text = self._stdin() if loop else None
        if not loop or not body or text is None or "\\" in text or text.count("\n") > _MAX_ITERATIONS:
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
            self._iteration([body], fields, repeats=False)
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
        if len(values) > _MAX_ITERATIONS:
            values[_MAX_ITERATIONS:] = [None]  # one iteration with an unknown value stands for the rest
        for value in values if body else ():
            self._scope.variables[name] = (value,)
            self._line.outlines.assign(name)
            self._iteration([body] if body else [], [value], repeats=value is None)

    def _declare(self, node: Node) -> None:
        """Run an assignment, or a builtin such as ``export``, ``local`` or ``unset``."""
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
        """Run one assignment, and return the variable's name.

        Tree-sitter splits some values into several nodes. ``rest`` has the nodes after the first.
        """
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
        """Return the word's text with a placeholder for each unknown part; see `unknown_words`."""
        return self._line.outlines.of("".join(map(text_of, word)), self._scope)

    def _words(self, nodes: list[Node], *, assigns: bool = False) -> list[Word]:
        """Expand ``nodes`` into words.

        Set ``assigns`` for a program such as ``env`` that takes ``NAME=VALUE`` arguments. Such an argument stays one
        word even if its value is unknown.
        """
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

    def _command(self, node: Node, trailing_words: list[Node]) -> _Outcome:
        """Run a simple command: make its assignments, expand its words, and call it.

        ``trailing_words`` are the arguments that follow a redirection, such as ``b`` in ``echo a >log b``.
        """
        assignments, parts = _assignments_and_words(node)
        assignment_shell = self._subshell() if assignments and parts else self
        assigned = [assignment_shell._assign(*group) for group in assignments]
        env = self._scope.environment() | {
            name: next(iter(assignment_shell.variable(name) or ()), None) for name in assigned
        }
        for part in parts:
            if part.type == "subshell":  # time ( … )
                return self._compound(part)
        name = text_of(node.child_by_field_name("name"))
        self._may_search = self._needs_arguments(name)
        words = self._words(
            [*parts, *trailing_words], assigns=name in ("env", "sudo") and name not in self._scope.functions
        )
        self._may_search = True
        if words and words[0] in self._scope.functions:
            return self._call(words[0] or "", words[1:])
        if words == ["continue"] and self._is_in_loop and not self._active_functions:
            return _Outcome(True, str, continues=True)
        return self._run(words, self._scope.directory, env)

    def _needs_arguments(self, program: str) -> bool:
        """Return true if the program's arguments matter enough to search the disk for their values."""
        filters = program == "grep" and self._stdin is not _unknown
        return program not in READERS or program in _NEED_ARGUMENTS or program in SIGNALLERS or filters

    def _call(self, name: str, parameters: list[Word]) -> _Outcome:
        """Call a shell function. A recursive call is not followed, and counts as an unknown command."""
        if name in self._active_functions:
            return self._script(None)
        outer = self._scope.copy()
        body = self._scope.functions[name]
        self._active_functions.add(name)
        self._scope.variables["@"] = tuple(parameters)
        outcome = self._sequence([body])
        self._active_functions.remove(name)
        # If the function may have local variables, forget every variable that it changed.
        if b"local" in (body.text or b""):
            self._scope.variables = {
                key: known for key, known in self._scope.variables.items() if outer.variables.get(key) == known
            }
        self._scope.variables["@"] = outer.variables.get("@", (None,))
        return outcome

    def _run(self, all_words: list[Word], directory: str, env: dict[str, Word]) -> _Outcome:
        """Run a program, and whatever it starts."""
        words, directory_changes, wrapper_env = wrappers.unwrapped(all_words)
        env = env | wrapper_env
        for directory_change in directory_changes:
            if directory_change is wrappers.DirectoryChange.INTO_PRIVATE_COPY:
                directory = private_copies.enter(directory, self._disk)
            elif isinstance(directory_change, new_worktrees.IntoWorktree):
                directory = new_worktrees.enter(directory, directory_change, self._disk)
            else:
                directory = self._disk.path(directory, directory_change)
        if not words:
            return _SILENT
        if words[0] in ("cd", "pushd", "popd") and not directory_changes:
            succeeds = self._scope.change_directory(words, self._disk)
            self._add(words, self._scope.directory, env)
            return _Outcome(succeeds, str if words[0] == "cd" else _unknown)
        if words[0] == "test":
            return _Outcome(self._file_test(words[1:], directory), str)
        self._scope.run_builtin(words)
        if words[0] in ("read", "mapfile", "readarray"):
            self._read_variables(words)
        outcome = self._run_started(words, directory, env)
        self._add(words, directory, env, launchers=all_words[: -len(words)])
        stdin = self._stdin
        position = len(self._line.commands) - 1
        outcome = outcome or _Outcome(self._grep_finds_loop_item(words), cache(lambda: self._output(position, stdin)))
        return outcome._replace(implied_successes=outcome.implied_successes | 1 << position)

    def _read_variables(self, words: list[Word]) -> None:
        """Record that a builtin such as ``read`` sets variables from its input.

        The values themselves are worked out only for ``mapfile -t NAME``.
        """
        for word in words[1:]:
            self._line.outlines.assign(word or "")
            self._line.sources.assign(word or "", self._line.input_sources)
        match words:
            case ["mapfile" | "readarray", "-t", str(name)] if text := self._stdin():
                self._scope.variables[name] = tuple(text.removesuffix("\n").split("\n"))
                self._scope.check_size()

    def _grep_finds_loop_item(self, words: list[Word]) -> bool | None:
        """Return whether a ``grep`` of the current loop item succeeds, as in ``echo "$b" | grep -q tmp``.

        Return None for any other command.
        """
        if words[0] not in _GREPS or None in words or not self._input_texts:
            return None
        items = self._line.items
        text = self._stdin() if items.is_current(self._input_texts[-1].strip()) else None
        if text is None or not items.is_current(text.strip()):
            return None
        return text_filters.grep_succeeds([*map(str, words)], text, self._disk)

    def _output(self, position: int, stdin: Output) -> Word:
        """Return what the command at index ``position`` prints, or None if that is unknown."""
        command = self._line.commands[position]
        text = output_of(command.words, command.directory, self._disk, stdin)
        if text is None and self._line.may_delete:
            # A `find` may also find files that an earlier command of the line has moved.
            text = found_after_move(command.words, command.directory, self._disk)
            # This is only the known part of a `find`'s output. Record an unknown command to stand for whatever the line
            # does to any other files that are found.
            if text:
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
        """Run the commands that a shell, ``eval``, ``xargs`` or ``find`` starts.

        Return the outcome if the program runs a script, and otherwise None.
        """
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
        search = find.search(words)
        for action in search.actions:
            if not all(map(_is_reader, find.commands_of(action, [None]))):
                runs_in_other_directory = action[0] in ("-execdir", "-okdir")
                paths: list[Word] = [None] if runs_in_other_directory else find.found_by(search, directory, self._disk)
                self._run_each(
                    find.commands_of(action, paths), words, "" if runs_in_other_directory else directory, env
                )

    def _run_each(self, started: list[list[Word]], starter: list[Word], directory: str, env: dict[str, Word]) -> None:
        """Run the commands that ``xargs`` or ``find`` starts. ``starter`` has the words of the starting command."""
        starter_words = set(starter)
        self._line.outlines.assign(wrappers.UNKNOWN_ITEM)
        for words in started:
            self._line.count_stage()
            self._line.patterns.update(word for word in words if word and word not in starter_words)
            self._subshell(_unknown)._run(words, directory, env)

    def _add(self, words: list[Word], directory: str, env: dict[str, Word], launchers: Sequence[Word] = ()) -> None:
        """Append a command to the result, and record its effects on the simulated disk."""
        patterns = frozenset(word for word in words if word and word in self._line.patterns)
        changes = file_changes.changes_of(words, directory, self._disk, patterns)
        order = Order(len(self._line.commands), self._line.succeeded, self._line.repeats)
        command = ShellCommand(
            words, directory, changes, patterns, env, self._disk.new_checkouts, self._input_texts, order
        )
        applies = reversed_patches.source_of(command, self._line.commands)
        sources = self._sources | self._line.input_sources
        command = command._replace(
            outlines=self._outlines, sources=sources, applies=applies, launchers=tuple(launchers)
        )
        # The line runs `synapse-git new`, so this command may be in a worktree that does not exist yet.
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
    parts = [*group for group in groups if group[0].type != "variable_assignment"]
    return assignments, parts


def _ends_with_grep(stages: Sequence[Stage]) -> bool:
    last = stages[-1].node if stages else None
    return last is not None and text_of(last.child_by_field_name("name")) in _GREPS


def _redirects_stdout(redirect: Node) -> bool:
    """Return true if this redirects standard output."""
    return ">" in syntax.operator_of(redirect) and text_of(redirect.child_by_field_name("descriptor")) in ("", "1")


def _concatenated(outputs: Sequence[Output]) -> Word:
    texts = []
    for output in outputs:
        if (text := output()) is None:
            return None
        texts.append(text)
    return "".join(texts)
