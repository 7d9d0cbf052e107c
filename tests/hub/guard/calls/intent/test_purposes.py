"""Tests how a command line is classified: whether it is meant to write, and whether it can restore lines."""

import pytest

from synapse_git.history.attribution.writing_steps import Purpose
from synapse_git.history.lines.writers import CallKind
from synapse_hub.guard.calls.intent import call_kinds, purposes
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.rules.commands import table
from synapse_hub.shell.parser import read

WRITERS = [
    "go generate ./...",
    "gofmt -w .",
    "cargo fmt",
    "npm run lint:fix",
    "npx prettier@3 -w .",
    "python3 -m black .",
    "python3 -m tools.gen_schema",
    "make generated",
    "./gradlew updateLicenses",
    "rails db:migrate",
    "mytool --write-docs",
    "rubocop -a",
    "npm run -s format",
    "pnpm --filter web -r format",
    "pre-commit run -a",
]
OTHERS = [
    "go build ./gen/...",
    "go build generated",
    "mise run test",
    "gcc -c format.c",
    "/opt/generators/bin/mytool",
    "mytool --prefix /usr --out=generated",
    "mytool --no-update",
    "mytool -m 'fix the tests'",
    "docker compose up",
    "docker build -t fix-login .",
    "npm run format:check",
    "git checkout -qb fix",
    "synapse-git undo --dry-run",
    "make",
]


@pytest.mark.parametrize("line", WRITERS + OTHERS)
def test_write_intent_is_read_only_from_program_name_task_or_option(tmp_path, line):
    (tmp_path / "generated").mkdir()
    (command,) = read(line, str(tmp_path))
    assert purposes.of(command) is (Purpose.WRITES if line in WRITERS else Purpose.RUNS)


@pytest.mark.parametrize(
    ("line", "name"),
    [("go build ./...", "go build"), ("npm run dev -- -t secret", "npm run dev"), ("login secret", "login")],
)
def test_the_stored_name_of_a_command_has_no_arguments(tmp_path, line, name):
    (command,) = read(line, str(tmp_path))
    assert purposes.name_of(command) == name


KINDS = {
    "git stash && git fetch && git rebase origin/main 2>&1 | tail -3; git stash pop": CallKind.ONLY_GIT,
    "git pull --rebase --autostash": CallKind.ONLY_GIT,
    "git rebase --exec 'black .' main": CallKind.UNKNOWN,
    "git rebase --continue": CallKind.UNKNOWN,
    "git stash && git stash drop": CallKind.TYPES,
    "git stash pop && echo x >>a": CallKind.RESTORES,
    "git show stash@{0}:a >a": CallKind.RESTORES,
    "synapse-git recover a": CallKind.RESTORES,
    "git rm a && echo x >b && pytest": CallKind.TYPES,
    'python3 -c \'open("a", "w").write("x")\'': CallKind.TYPES,
    "python3 -c 'import os; os.system(\"git stash pop\")'": CallKind.UNKNOWN,
    "make": CallKind.UNKNOWN,
}


@pytest.mark.parametrize("line", KINDS)
def test_a_command_line_gets_the_expected_call_kind(tmp_path, line):
    commands = list(read(line, str(tmp_path)))
    changes = [change.path for command in commands for change in command.changes]
    intent = Intent("a command", commands=commands, steps=[*map(table.step_of, commands)], changes=changes)
    assert call_kinds.of(intent) is KINDS[line]
