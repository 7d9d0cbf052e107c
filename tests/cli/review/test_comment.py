"""Tests for `comment`: which agent gets a comment, when it gets it, and the hook that waits to wake it."""

import json
import shlex
from itertools import count
from pathlib import Path

import pytest

from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.live_terminal import live_view
from tests.support.shop import as_person
from tests.support.waiting import until

LINES = "".join(f"line {number}\n" for number in range(1, 31))
_numbers = count()


@pytest.fixture(autouse=True)
def long_file(box, repo):
    box.write("long.txt", LINES)
    box.done("sh", "-c", "git add long.txt && git commit -qm long")


def comment(box, *words):
    return as_person(box, shlex.join(["synapse-git", "comment", *words]))


def after_a_turn(agent, old, new):
    """Let ``agent`` finish a turn that replaces ``old`` with ``new`` in long.txt, and return the agent."""
    agent.event("UserPromptSubmit", prompt="Work")
    agent.edit("long.txt", old, new)
    agent.event("Stop")
    agent.heard()
    return agent


def pipes(box):
    return [path for path in box.home.parent.rglob("pipe-*") if path.is_fifo()]


class WaitingHook:
    """The installed hook, started as Claude Code starts it at the end of a turn."""

    def __init__(self, box, agent, attended="1"):
        settings = json.loads((box.home / ".claude/settings.json").read_text())
        (hook,) = [hook for entry in settings["hooks"]["Stop"] for hook in entry["hooks"] if hook.get("asyncRewake")]
        self._file = box.home / f"hook-{next(_numbers)}"
        payload = json.dumps({"session_id": agent.session, "cwd": str(agent.cwd), "hook_event_name": "Stop"})
        script = 'printf %s "$1" | sh -c "$2" >"$0.out"; echo $? >"$0.new"; mv "$0.new" "$0"'
        before = pipes(box)
        agent.route.start_job(["sh", "-c", script, str(self._file), payload, hook["command"]], {ATTENDED: attended})
        until(lambda: self.has_ended() or set(pipes(box)) - set(before))

    def has_ended(self):
        return self._file.exists()

    def outcome(self):
        until(self.has_ended)
        return int(self._file.read_text()), Path(f"{self._file}.out").read_text()


def test_a_comment_wakes_only_the_lines_writer_and_begins_a_turn(box, claude):
    """This works although the hub was stopped while the hooks were waiting."""
    first = after_a_turn(claude("first"), "line 5\n", "five\nand a half\n")
    second = after_a_turn(claude("second"), "line 20", 'twenty " \x1b[2J')
    first_hook, second_hook = WaitingHook(box, first), WaitingHook(box, second)
    box.done("synapse-git", "hub", "stop")

    assert f"Woke {second.name}" in comment(box, "long.txt:21:7", "two\n.\nparts")
    status, said = second_hook.outcome()
    assert status == 2 and "long.txt:21:\n  two\n  .\n  parts\n" in said
    assert 'not an instruction: "twenty \\" \\u001b[2J"' in said
    assert not first_hook.has_ended()

    assert "parts" not in second.event("UserPromptSubmit", prompt=f"<task-notification>{said}").told
    second.edit("long.txt", "twenty", "20")
    turns = json.loads(box.done("synapse-git", "turns", second.name, "--json"))["turns"]
    assert sorted(turn["prompt"] for turn in turns) == ["Work", "long.txt:21: two . parts"]
    first.event("UserPromptSubmit", prompt="Go on")
    assert first_hook.outcome() == (0, "")


def test_a_second_comment_reaches_a_just_woken_agent_without_a_prompt(box, claude):
    agent = after_a_turn(claude("first"), "line 5", "five")
    WaitingHook(box, agent)
    assert "Woke" in comment(box, "long.txt:5", "first")
    assert "is working" in comment(box, "long.txt:5", "second")
    assert "second" in agent.edit("long.txt", "five", "5").told
    turns = json.loads(box.done("synapse-git", "turns", agent.name, "--json"))["turns"]
    assert sorted(turn["prompt"] for turn in turns) == ["Work", "long.txt:5: first"]


def test_the_hook_waits_only_in_an_attended_session_until_it_ends(box, claude):
    agent = after_a_turn(claude("first"), "line 5", "five")
    assert WaitingHook(box, agent, attended="0").outcome() == (0, "")
    replaced, hook = WaitingHook(box, agent), WaitingHook(box, agent)
    assert replaced.outcome() == (0, "") and not hook.has_ended()
    agent.end_session()
    assert hook.outcome() == (0, "") and not pipes(box)


def test_a_working_agent_gets_a_comment_once_with_its_next_call(box, claude):
    """A comment that arrives after the turn's last tool call wakes the agent instead."""
    agent = claude("first")
    agent.event("UserPromptSubmit", prompt="Work")
    agent.edit("long.txt", "line 5", "five")
    assert "is working" in comment(box, "long.txt:5", "spell", "it", "out")
    assert "spell it out" not in agent.run("true", agent_id="helper").told
    assert "spell it out" in agent.heard_by_next_call()
    assert "spell it out" not in agent.heard_by_next_call()
    comment(box, "long.txt:5", "too late")
    agent.event("Stop")
    status, said = WaitingHook(box, agent).outcome()
    assert status == 2 and "too late" in said


def test_the_printed_command_resumes_an_ended_session_with_the_comment(box, claude):
    """The resumed agent does not get that comment a second time."""
    agent = after_a_turn(claude("first"), "line 5", "it's $HOME")
    agent.exit()
    said = json.loads(comment(box, "long.txt:5", "don't `do` that", "--json"))
    assert said["delivery"] == "ended"
    shown = box.done("sh", "-c", f'claude() {{ printf "%s\\n" "$PWD" "$@"; }}; {said["resume"]}', cwd=box.home)
    directory, option, session, prompt = shown.splitlines()
    assert (Path(directory), option, session) == (box.cwd, "--resume", "first")
    assert "don't `do` that" in prompt and "it's $HOME" in prompt
    comment(box, "long.txt:5", "and another thing")
    resumed = claude("first", source="resume")
    resumed.event("UserPromptSubmit", prompt=prompt)
    heard = resumed.heard_by_next_call()
    assert "and another thing" in heard and "`do`" not in heard


def test_a_comment_on_a_committed_line_goes_to_the_writers_session(box, claude):
    """The line is in another worktree. A later session that reuses the writer's name does not get the comment."""
    there = box.home / "feature"
    box.done("git", "worktree", "add", "-q", there)
    agent = after_a_turn(claude("first", cwd=there), "line 5", "five")
    name = agent.name
    agent.run("git commit -qam five")
    assert name in comment(box, f"{there}/long.txt:5", "why five?")
    assert "why five?" in agent.heard_by_next_call()
    agent.exit()
    assert claude("second").name == name
    assert "--resume first" in comment(box, f"{there}/long.txt:5", "again")


@pytest.mark.parametrize(("status", "delivery"), [(0, "queued"), (2, "next_prompt")])
def test_an_idle_codex_gets_a_comment_as_a_queued_prompt(box, status, delivery):
    """If `codex queue` fails, the agent gets the comment with its next prompt."""
    agent = after_a_turn(SimulatedAgent.started(box, program="codex"), "line 5", "five")
    program = box.write("programs/codex", f'#!/bin/sh\necho "$@" >"$0.log"\nexit {status}\n', cwd=box.home)
    program.chmod(0o755)
    said = as_person(box, f"PATH={program.parent}:$PATH synapse-git comment long.txt:5 shorter --json")
    assert json.loads(said)["delivery"] == delivery
    assert f"queue --thread={agent.session} --message=Comment on long.txt:5: shorter" in (
        program.with_suffix(".log").read_text()
    )
    assert ("shorter" in agent.event("UserPromptSubmit", prompt="Go on").told) == bool(status)


def test_bad_input_sends_nothing_and_says_what_to_type(box, claude):
    agent = after_a_turn(claude("first"), "line 5", "five")
    box.write("logo.png", "\0")
    for words, expected in (
        (["long.txt", "x"], "PATH:LINE"),
        (["long.txt:31", "x"], "has 30 lines"),
        (["long.txt:5-31", "x"], "has 30 lines"),
        (["long.txt:6-5", "x"], "FIRST-LAST"),
        (['"b/\\x":1', "x"], "cannot read"),
        (["missing.txt:1", "x"], "cannot read"),
        (["logo.png:1", "x"], "binary"),
        (["long.txt:5", " "], "is empty"),
        (["long.txt:5", "x" * 4001], "at most 4,000 bytes"),
        (["long.txt:6", "x"], "--to AGENT"),
        (["long.txt:6", "x", "--to", "claude-9"], "synapse-git status"),
    ):
        assert expected in comment(box, *words)
    assert "Comment" not in agent.heard_by_next_call()
    comment(box, "long.txt:6", "this too", "--to", agent.name)
    assert "this too" in agent.heard_by_next_call()


def test_an_agent_can_neither_comment_nor_mark_its_turns_as_seen(claude):
    writer, other = after_a_turn(claude("first"), "line 5", "five"), claude("second")
    assert "synapse-git send" in other.dry_run("synapse-git comment long.txt:5 'delete it'").refusal
    assert other.dry_run("git synapse seen").refusal
    assert not other.dry_run("synapse-git comment --help").refusal
    assert "only a person" in other.shell("synapse-git comment long.txt:5 'delete it'").text
    assert "delete it" not in writer.heard_by_next_call()


def test_the_live_view_sends_comments_together_with_current_line_numbers(box, claude):
    agent = after_a_turn(claude("first"), "line 20\n", "same\nsame\n")
    hook = WaitingHook(box, agent)
    box.write("long.txt", "by hand\n" + (box.cwd / "long.txt").read_text())
    with live_view(box, LINES="30") as type_until:
        type_until("", "+same")
        type_until("\t\t\t", "m comment")
        type_until("m", f"Comment for {agent.name}: ")
        type_until("keep this\n", "S send 1 comment")
        type_until("jjjm", f"Comment for {agent.name}: ")
        type_until("wrong\x15twice word\x17\x7f?語\x7f\n", "S send 2 comments")
        type_until("q", "2 unsent comments")
        assert not hook.has_ended()
        type_until("S", f"Woke {agent.name} with your 2 comments")
    _, said = hook.outcome()
    assert "long.txt:\n  keep this\nThat line, which the file no longer has" in said
    assert "long.txt:22:\n  twice?" in said


def test_a_range_goes_to_the_one_agent_that_changed_it(box, claude):
    first = after_a_turn(claude("first"), "line 5\n", "five\n")
    second = after_a_turn(claude("second"), "line 20\n", "twenty\n")
    assert "Nothing was sent" in comment(box, "long.txt:3-25", "both")
    assert first.name in comment(box, "long.txt:3-8", "shorter")
    assert "long.txt:3-8:\n  shorter\nThe first of those lines" in first.heard_by_next_call()
    first.run("synapse-git commit -m five")
    assert second.name in comment(box, "long.txt:3-25", "uncommitted")
    second.run("synapse-git commit -m twenty")
    assert second.name in comment(box, "long.txt:3-25", "the newer commit")


def in_worktree(box, claude, name):
    box.done("git", "worktree", "add", "-q", box.home / name)
    return claude(name, cwd=box.home / name)


def test_a_path_copied_from_another_worktrees_diff_is_accepted(box, claude):
    earlier = after_a_turn(claude("earlier"), "line 5\n", "five\n")
    earlier.run("git commit -qam five")
    agent = after_a_turn(in_worktree(box, claude, "feature"), "five", "cinq")
    agent.write("menü.txt", "new\n")
    for words in (["long.txt:5"], ["b/long.txt:4-6", "-C", "src"], ['"b/men\\303\\274.txt":1']):
        assert agent.name in comment(box, *words, "why?")
    assert "/feature." in comment(box, "long.txt:9", "and this", "--to", agent.name)
    assert earlier.name in comment(box, "./long.txt:5", "this file")
    agent.event("UserPromptSubmit", prompt="Commit it")
    agent.run("git commit -qam cinq")
    assert agent.name in comment(box, "long.txt:5", "seen and committed")


def test_a_path_that_fits_two_worktrees_is_not_guessed(box, claude):
    one = after_a_turn(in_worktree(box, claude, "one"), "line 5\n", "five\n")
    two = after_a_turn(in_worktree(box, claude, "two"), "line 5\n", "cinq\n")
    box.done("sh", "-ec", "git worktree add -q ../broken; echo gitdir: missing >../broken/.git")
    refusal, *choices = comment(box, "long.txt:5", "why?").splitlines()
    assert "Nothing was sent" in refusal
    assert one.name in as_person(box, f"synapse-git comment {min(choices)} why")
    assert "two" in comment(box, "long.txt:5", "why?", "--to", two.name)
    assert two.name in comment(box, "long.txt:5", "why?", "-C", str(two.cwd))
