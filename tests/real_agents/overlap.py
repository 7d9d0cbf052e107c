"""Claude Code and Codex change the same files at the same moment. Does each get exactly its own lines?

In each round, both add, replace or delete a block in two new files. All blocks share most of their lines. Some calls
fail after their first file. The oracle is the text that each call has written, which shows in the files.
"""

import itertools
import random
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from tests.real_agents.model import Call, Model
from tests.real_agents.programs import PROGRAMS
from tests.support.box import Box

AGENTS = ("claude", "codex")
ROW = "gets exactly its own lines when its calls overlap another agent's"
_SPREAD_S = 0.3
_ROUND_TIMEOUT_S = 60.0
_TOOLS = {"claude": ("edit", "script", "failing script"), "codex": ("patch", "failing patch", "script")}
_VERBS = ("add", "replace", "delete")
# What each agent does in each round. Two additions are the hardest case, since they touch.
_ROUNDS = [*itertools.product(_VERBS, repeat=2), *[("add", "add")] * 5]
_BLOCKS = {
    ".py": 'def NAME(order):\n    if order is None:\n        return []\n    return order.items("NAME")\n\n\n',
    ".js": "/**\n * Load NAME.\n */\nfunction NAME(id) {\n  if (!id) {\n    throw new Error('no id')\n  }\n}\n\n",
}
_COMMENTS = {".py": "#", ".js": "//"}
# Both agents add below the first heading. Each replaces and deletes only in the section that has its name.
_SECTIONS = ("shared", *AGENTS, "last")


class _Change(NamedTuple):
    path: str
    old: str
    new: str

    def applied_to(self, text: str) -> str:
        return text.replace(self.old, self.new, 1)

    def is_in(self, text: str) -> bool:
        if self.new.startswith(self.old):  # the other agent may have added its block in between
            return self.new.removeprefix(self.old) in text
        return self.old not in text


class _Turn(NamedTuple):
    """What one agent does in one round."""

    tool: str
    verb: str
    changes: Sequence[_Change]


def check(executables: Mapping[str, Path], box: Box) -> dict[str, bool]:
    """Run the trial. For each of `AGENTS`, return whether `diff` shows exactly its changes in every round."""
    box.cwd = box.init()
    chance = random.Random(1)
    rounds = [_round(number, verbs, chance) for number, verbs in enumerate(_ROUNDS)]
    for turns in rounds:
        for change in turns["claude"].changes:
            box.write(change.path, _committed(change.path))
    box.done("git", "add", ".")
    box.done("git", "commit", "-qm", "files")
    box.done("synapse-git", "install")
    for agent in AGENTS:
        box.done("synapse-git", "agents", "install", agent)
    _play(rounds, executables, box, chance)
    return {agent: _has_its_own(box, agent, [turns[agent] for turns in rounds]) for agent in AGENTS}


def _block(path: str, name: str) -> str:
    return _BLOCKS[Path(path).suffix].replace("NAME", name)


def _heading(path: str, section: str) -> str:
    return f"{_COMMENTS[Path(path).suffix]} the {section} part\n"


def _committed(path: str) -> str:
    return "".join(_heading(path, section) + _block(path, f"{section}_stock") for section in _SECTIONS) + "end()\n"


def _round(number: int, verbs: Sequence[str], chance: random.Random) -> dict[str, _Turn]:
    turns = {}
    for agent, verb in zip(AGENTS, verbs, strict=True):
        changes = [_change(f"round{number}{suffix}", agent, verb) for suffix in _BLOCKS]
        turns[agent] = _Turn(chance.choice(_TOOLS[agent]), verb, changes)
    return turns


def _change(path: str, agent: str, verb: str) -> _Change:
    new_block = _block(path, f"{agent}_basket")
    if verb == "add":
        return _Change(path, _heading(path, "shared"), _heading(path, "shared") + new_block)
    heading = _heading(path, agent)
    old = heading + _block(path, f"{agent}_stock")
    return _Change(path, old, heading + new_block if verb == "replace" else heading)


def _calls(agent: str, turn: _Turn, root: Path) -> tuple[list[Call], list[Call]]:
    """Return the tool calls for one turn, as the calls that only read and the calls that write."""
    program = PROGRAMS[agent]
    fails = turn.tool.startswith("failing")
    if turn.tool.endswith("script"):
        return [], [program.shell(_script(turn.changes, fails=fails))]
    if turn.tool.endswith("patch"):
        return [], [Call("apply_patch", _patch(turn.changes, fails=fails))]
    pairs = [program.edit(str(root / change.path), change.old, change.new) for change in turn.changes]
    return [read for read, _ in pairs], [write for _, write in pairs]


def _script(changes: Sequence[_Change], *, fails: bool) -> str:
    lines = ["from pathlib import Path"]
    for path, old, new in changes:
        lines.append(f"file = Path({path!r})")
        lines.append(f"file.write_text(file.read_text().replace({old!r}, {new!r}, 1))")
        if fails:
            lines.append("raise SystemExit(1)")
    return "\n".join(["python3 - <<'END'", *lines, "END"])


def _patch(changes: Sequence[_Change], *, fails: bool) -> str:
    """Build a patch for Codex.

    A failing patch passes Codex's check, and then cannot create a file because its parent directory is a file.
    """
    lines = ["*** Begin Patch"]
    for path, old, new in changes:
        heading, *removed = old.splitlines()
        lines += [f"*** Update File: {path}", "@@", f" {heading}"]
        lines += [f"-{line}" for line in removed]
        lines += [f"+{line}" for line in new.splitlines()[1:]]
        if fails:
            lines += [f"*** Add File: {path}/notes", "+never written"]
    return "\n".join([*lines, "*** End Patch\n"])


def _play(
    rounds: Sequence[Mapping[str, _Turn]], executables: Mapping[str, Path], box: Box, chance: random.Random
) -> None:
    scripts: dict[str, list[Call]] = {agent: [] for agent in AGENTS}
    delays: dict[tuple[str, int], float] = {}
    for turns in rounds:
        for agent, turn in turns.items():
            reads, writes = _calls(agent, turn, box.cwd)
            delays[agent, len(scripts[agent]) + len(reads)] = chance.uniform(0, _SPREAD_S)
            scripts[agent] += [*reads, *writes]
    both_are_ready = threading.Barrier(len(AGENTS))

    def before_call(agent: str, number: int) -> None:
        if (delay_s := delays.pop((agent, number), None)) is not None:
            both_are_ready.wait(_ROUND_TIMEOUT_S)
            time.sleep(delay_s)

    def run_session(agent: str) -> None:
        program = PROGRAMS[agent]
        # Each agent gets its own model. An agent is shown the other's prompt, which names the other's script.
        with Model({agent: scripts[agent]}, before_call) as model:
            command = [executables[agent], *program.arguments, f"Work [[{agent}]]"]
            box.run(*command, env=program.configure(box, model.url), timeout_s=_ROUND_TIMEOUT_S * len(rounds))

    with ThreadPoolExecutor() as pool:
        for session in [pool.submit(run_session, agent) for agent in AGENTS]:
            session.result()


def _has_its_own(box: Box, agent: str, turns: Sequence[_Turn]) -> bool:
    """Return true if `diff` shows exactly the agent's changes, and it made each kind of change at least once."""
    is_right = True
    written = []
    for turn in turns:
        for change in turn.changes:
            expected = _committed(change.path)
            if change.is_in((box.cwd / change.path).read_text()):
                expected = change.applied_to(expected)
                written.append(turn.verb)
            if _with_changes_of(box, f"{agent}-1", change.path) != expected:
                print(f"{agent} has the wrong lines in {change.path}: {turn.verb} by {turn.tool}", file=sys.stderr)
                is_right = False
    counts = ", ".join(f"{verb} {written.count(verb)}" for verb in _VERBS)
    print(f"{agent}, blocks written: {counts}", file=sys.stderr)
    return is_right and set(written) == set(_VERBS)


def _with_changes_of(box: Box, writer: str, path: str) -> str:
    """The committed file with the changes that `diff` shows for ``writer``."""
    scratch = box.home / "applied"
    box.write(path, _committed(path), cwd=scratch)
    diff = box.synapse("diff", writer, "--", path).out
    if "diff --git" in diff:
        box.write("changes.diff", diff, cwd=scratch)
        box.done("git", "apply", "changes.diff", cwd=scratch)
    return (scratch / path).read_text()
