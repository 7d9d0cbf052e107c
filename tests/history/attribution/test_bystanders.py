"""A line is never attributed to a call that cannot have written it. These tests need no hub."""

import pytest

from synapse_git.history.attribution import command_spans
from synapse_git.history.attribution.command_spans import CommandSpan
from synapse_git.history.attribution.file_writers import Job
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.marked_lines import FRESH, Line
from synapse_git.history.lines.writers import NOBODY, PERSON, Writer
from tests.history.attribution.open_calls import BEGAN, NEW, NOW, OLD, OpenCalls

PUBLISH = (
    "git fetch -q && synapse-git land origin/main; "
    "synapse-git alone -- make all && synapse-git commit --if-tested -m work && git push"
)
WAIT = f"synapse-git check --wait app.py && {PUBLISH}"
UNQUOTED = "python3 - <<'PY'\nexec(open('/elsewhere/edit.py').read())\nPY"
FIRST_AGENTS = frozenset({Writer(("claude-1",))})
PULLED = CommandSpan("land", "claude-1", BEGAN + 1, BEGAN + 2)


@pytest.fixture
def calls(tmp_path):
    return OpenCalls(tmp_path)


def patch(old, new, path="app.py"):
    lines = [*(f"-{line}\n" for line in old.splitlines()), *(f"+{line}\n" for line in new.splitlines())]
    return {"command": f"*** Begin Patch\n*** Update File: {path}\n@@\n{''.join(lines)}*** End Patch\n"}


@pytest.mark.parametrize("line", [PUBLISH, WAIT, "synapse-git -C . --json commit -m land"])
@pytest.mark.parametrize("file", [{}, {"owners": FIRST_AGENTS}, {"tracked": False}])
def test_a_command_that_only_tests_or_waits_is_credited_with_no_change(calls, line, file):
    calls.begin(line)
    assert calls.names(spans=lambda: [PULLED], **file) == ["you"]
    calls.begin(UNQUOTED)
    assert calls.names(spans=lambda: [PULLED], **file) == ["claude-2"]


def test_a_background_wait_is_credited_only_with_its_commit_hooks_changes(calls):
    job = Job(calls.begin(f"{WAIT} >push.log"), (NOW - 1,))
    assert not job.wrote(calls.changed(owners=FIRST_AGENTS))
    assert job.wrote(calls.changed(spans=lambda: [CommandSpan("commit", "claude-1", NOW - 1)]))


def test_a_commit_hooks_fix_belongs_to_the_committer_not_a_waiting_agent(calls):
    calls.begin(PUBLISH)
    calls.begin(PUBLISH)
    both = FIRST_AGENTS | {Writer(("claude-2",))}
    assert calls.names(owners=both, spans=lambda: [CommandSpan("commit", "claude-2", NOW - 1)]) == ["claude-2"]


def test_a_commit_that_was_killed_before_the_call_does_not_count(calls):
    calls.begin(PUBLISH)
    assert calls.names(owners=FIRST_AGENTS, spans=lambda: [CommandSpan("commit", "claude-1", BEGAN - 1)]) == ["you"]


@pytest.mark.parametrize("command", ["git commit -m work", "git pull", "gh pr checkout 3"])
def test_a_script_is_preferred_to_git_unless_git_may_have_written_the_file(calls, command):
    calls.begin(command)
    calls.begin(UNQUOTED)
    assert calls.names() == ["claude-2"]
    assert calls.names(owners=FIRST_AGENTS, may_be_from_git=lambda: True) == ["claude-1 or claude-2"]


def test_a_command_span_is_closed_when_the_command_is_interrupted(tmp_path):
    with pytest.raises(KeyboardInterrupt), command_spans.announced(str(tmp_path), "commit", "claude-2"):
        [running] = command_spans.read(str(tmp_path))
        raise KeyboardInterrupt
    [ended] = command_spans.read(str(tmp_path))
    assert running.began == ended.began <= ended.ended < running.ended
    assert ended.may_be_of("claude-2") and not ended.may_be_of("claude-1")


@pytest.mark.parametrize(
    ("old", "fails"),
    [(OLD, False), (f"\t{OLD}\n", False), ("", False), (f"no such line\n{OLD}", True), (OLD[:-5], True)],
)
def test_a_patch_fails_if_the_file_lacks_its_lines(calls, old, fails):
    assert calls.begin(patch(old, NEW)).will_fail is fails


@pytest.mark.parametrize("context", ["", "no such line\n"])
@pytest.mark.parametrize("rival", [UNQUOTED, "ruff format ."])
def test_a_failed_patch_is_not_credited_with_another_agents_similar_lines(calls, context, rival):
    calls.begin(patch(context + OLD, context + NEW.replace("timeout=9", "retries=3")))
    calls.begin(rival)
    assert calls.names() == ["claude-2"]


def test_a_patch_that_applies_keeps_its_lines_while_a_script_runs(calls):
    calls.begin(patch(OLD, NEW))
    calls.begin(UNQUOTED)
    assert calls.names() == ["claude-1"]


@pytest.mark.parametrize(
    ("commands", "owners", "takes_over"),
    [
        ([UNQUOTED], {Writer(("codex-1",))}, True),
        ([UNQUOTED, UNQUOTED], {Writer(("codex-1",))}, True),
        (["ruff check --fix ."], {Writer(("codex-1",))}, False),
        ([UNQUOTED], {PERSON}, False),
    ],
)
def test_a_script_takes_over_an_agents_line_that_it_edits(calls, commands, owners, takes_over):
    """A linter's fix takes over no line, and a script does not take over the user's line."""
    for command in commands:
        calls.begin(command)
    edited = OLD.replace("=port", "=abs(port)")
    [writer] = calls.writers(new=edited)
    written = line_owners.write([Line(OLD.encode(), frozenset(owners), NOBODY)], writer, [edited.encode()])
    assert written.lines[-1].added_by == (FRESH if takes_over else owners)
