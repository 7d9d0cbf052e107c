"""What the keys of ``status --watch`` do. They run on the normal screen, mostly as commands of our own."""

from __future__ import annotations

import glob
import json
import os
import subprocess
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress

from synapse_git.agents import pending_calls
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED, SynapseError
from synapse_git.cli.common import output
from synapse_git.cli.common.confirmation import confirm
from synapse_git.cli.common.context import Context
from synapse_git.cli.live.comments import Drafts
from synapse_git.cli.live.selection import Part, Row, Selected, root_of
from synapse_git.cli.worktrees.table import operand
from synapse_git.repo import git
from synapse_git.views import needs_you
from synapse_git.views.items import ListedItem
from synapse_git.views.reader import Reader
from synapse_git.views.replies.overview import Agent, Place
from synapse_git.views.review import BRANCH, NEW
from synapse_git.views.worktree_rows import is_uncertain

_PROGRAM = (sys.executable, "-I", "-m", "synapse_git")
_NOTHING_DONE = "Nothing was changed"


class Actions:
    """Each action returns a line to show afterwards."""

    def __init__(self, context: Context, drafts: Drafts) -> None:
        self._context = context
        self._drafts = drafts
        self._on_selected: dict[str, Callable[[Row, Selected], str]] = {
            "d": self._diff,
            "c": self._commit,
            "u": self._undo,
            "U": self._undo_since,
            "L": self._land,
        }
        self._on_agent = {"s": self._send, "h": self._hand_over, "r": self._release}

    def takes(self, key: str) -> bool:
        return key in ("a", "l", "m", "S", *self._on_selected, *self._on_agent)

    def press(self, key: str, worktrees: Sequence[Place], selected: Selected) -> str:
        """``worktrees`` and ``selected``: what the person saw when they pressed it."""
        row = selected.row
        try:
            if key == "a":
                return self._allow(worktrees, row.agent if row else None)
            if key == "l":
                return _losses(worktrees)
            if key == "m":
                return self._drafts.write(selected)
            if key == "S":
                return self._send_comments()
            if key in self._on_agent:
                return self._on_agent[key](row.agent) if row and row.agent else ""
            return self._on_selected[key](row, selected) if row and row.worktree.root else ""
        except (EOFError, KeyboardInterrupt):
            output.result("")
            return "Cancelled"
        except SynapseError as error:
            return texts.said(error, most=None)

    def mark_seen(self, needs: Sequence[ListedItem], selected: Selected, *, everything: bool) -> str:
        """What has happened since the screen was drawn stays on the list. This asks nothing, so the view stays."""
        items = [item for item in (needs if everything else selected.own(needs)) if item.marks]
        if not items:
            return "Nothing new" if everything else "Nothing new here. To mark all as seen, press V"
        try:
            needs_you.mark_seen(self._context.hub, items)
        except SynapseError as error:
            return texts.said(error, most=None)
        return ""

    # ---- changes ----

    def _diff(self, row: Row, selected: Selected) -> str:
        root, agent, part = root_of(row.worktree), row.agent, selected.part
        env = dict(self._context.env) | {"LESS": "R"}  # else it would end at once where all fits on the screen
        if part and part.name == BRANCH:
            command = _command(row, "diff", "--branch", *_paths(selected))
        elif part and part.name == NEW:
            command = _command(row, "diff", row.name, "--new", *_paths(selected))
        elif part:
            command = _command(row, "diff", row.name, *_turn("--turn", part), *_paths(selected))
        elif agent and agent.tasks and not agent.state:
            # No hooks tell what it wrote, so this shows all changes to what it has claimed.
            env = git.scrubbed(env)
            diff = [git.program(env), "-C", root, "--literal-pathspecs", "--paginate", "diff", "HEAD"]
            command = [*diff, "--", *([] if agent.everything else agent.paths)]
        else:
            return _no_changes(row)
        # Git starts its pager even for an empty diff.
        if not selected.files and not _has_output(command, env):
            return "No changes"
        ended = subprocess.run(command, env=env, stderr=subprocess.PIPE, text=True, errors="replace", check=False)
        return _first_line(ended.stderr)

    def _commit(self, row: Row, selected: Selected) -> str:
        if not row.agent or not row.agent.work.files:
            return _no_changes(row)
        part, words = _as_turn(selected.part), _paths(selected)
        if part and part.name == NEW:
            return "Select one of the turns, or the uncommitted changes: press Tab, then the arrows"
        if part and part.is_turn:
            words = [*_turn("--turn", part), *words]
            is_confirmed = self._confirm_turn(row, words, part)
        else:
            is_confirmed = self._confirm_uncommitted(row, words, "Commit")
        if not is_confirmed:
            return _NOTHING_DONE
        message = input("Message (empty opens your editor): ").strip()
        return self._run(row, "commit", f"--of={row.name}", *([f"-m{message}"] if message else []), *words)

    def _confirm_turn(self, row: Row, words: Sequence[str], turn: Part) -> bool:
        output.result(f"\nTurn {turn.name} of {texts.said(row.name)} changed this:")
        if self._preview(row, "diff", "--stat", row.name, *words):
            _pause()
            return False
        return _confirm(row, f"Commit turn {turn.name}? All other changes stay uncommitted.")

    def _undo(self, row: Row, selected: Selected) -> str:
        part, paths = _as_turn(selected.part), _paths(selected)
        if part is None:
            return _no_changes(row)
        if part.name == BRANCH:
            return "A whole branch is not undone here. Select a turn, or the uncommitted changes"
        if part.name == NEW:
            return "Select one of the turns: press Tab, then the arrows"
        if part.is_turn:
            return self._undo_turns(row, [*_turn("--turn", part), *paths], f"turn {part.name}")
        return (
            self._run(row, "undo", row.name, *paths) if self._confirm_uncommitted(row, paths, "Undo") else _NOTHING_DONE
        )

    def _undo_since(self, row: Row, selected: Selected) -> str:
        part = _as_turn(selected.part)
        if part is None or not part.is_turn:
            return "Select the first turn to undo: press Tab, then the arrows"
        words = [*_turn("--since", part), *_paths(selected)]
        return self._undo_turns(row, words, f"turn {part.name} and all later ones")

    def _undo_turns(self, row: Row, words: Sequence[str], which: str) -> str:
        output.result(f"\nUndoing {which} of {texts.said(row.name)} would change this:")
        dry_run = ("--dry-run", row.name, *words)
        # It exits with 1 if it is refused, and also if it would only leave some places.
        status = self._preview(row, "undo", *dry_run)
        if status > EXIT_REFUSED or (status and not self._would_undo(row, dry_run)):
            _pause()
        elif _confirm(row, f"Undo {which}? Everybody else's changes stay as they are."):
            return self._run(row, "undo", row.name, *words)
        return _NOTHING_DONE

    def _would_undo(self, row: Row, dry_run: Sequence[str]) -> bool:
        command = _command(row, "undo", "--json", *dry_run)
        ended = subprocess.run(command, env=dict(self._context.env), capture_output=True, check=False)
        return bool(json.loads(ended.stdout or "{}").get("undone"))

    def _land(self, row: Row, _: Selected) -> str:
        branch = operand(row.worktree)
        if not row.worktree.ahead:
            return "Nothing to land: no commit is ahead of main"
        output.result("")
        if self._preview(row, "land", "--dry-run", "--", branch):
            _pause()
        elif _confirm(row, f"Land {texts.said(branch)}, with its {texts.count(row.worktree.ahead, 'commit')}?"):
            return self._run(row, "land", "--", branch)
        return _NOTHING_DONE

    def _confirm_uncommitted(self, row: Row, paths: Sequence[str], verb: str) -> bool:
        output.result(f"\nUncommitted, by {texts.said(row.name)}, in {row.worktree.place}:")
        if self._preview(row, "diff", "--stat", row.name, *paths):
            _pause()
            return False
        return _confirm(row, f"{verb} these changes? Everybody else's stay as they are.")

    def _preview(self, row: Row, *words: str) -> int:
        """Show things as they are now, since the screen may have been behind. Returns the exit status."""
        output.flush()
        env = dict(self._context.env) | {"GIT_PAGER": "cat"}
        return subprocess.run(_command(row, *words), env=env, check=False).returncode

    def _run(self, row: Row, *words: str) -> str:
        """On the terminal, since it may open an editor, and all that it prints matters."""
        with subprocess.Popen(_command(row, *words), env=dict(self._context.env)) as process:
            while process.returncode is None:
                with suppress(KeyboardInterrupt):  # the command gets it too, and needs time to put things back
                    process.wait()
        _pause()
        return f"{words[0]} ended with status {process.returncode}" if process.returncode else ""

    # ---- calls that need a yes ----

    def _allow(self, worktrees: Sequence[Place], selected: Agent | None) -> str:
        """The selected agent's oldest call, else the oldest of all that are shown."""
        everybody = [agent for worktree in worktrees for agent in worktree.agents]
        ids = {ask.id for agent in ([selected] if selected and selected.asks else everybody) for ask in agent.asks}
        call = next((call for call in pending_calls.waiting(self._context.hub) if call.id in ids), None)
        if call is None:
            return "Nobody needs your yes"
        agent = texts.said(call.agent)
        output.result(f"\n{agent} wants to run, in {texts.said(call.directory, most=None)}:")
        for line in call.command.split("\n"):
            output.result(f"  | {texts.said(line, most=None)}")
        for line in texts.for_person(call.reason).split("\n"):
            output.result(texts.said(line, most=None))
        if not confirm("Allow it once?"):
            return "Not allowed"
        pending_calls.allow(self._context.hub, call)
        return f"Allowed. Tell {agent} to try again"

    # ---- comments, messages and claims ----

    def _send_comments(self) -> str:
        said = self._drafts.send()
        if len(said) <= 1:
            return said[0] if said else "No comments to send. To write one, press m on a line of the diff"
        output.result("\n".join(["", *said]))
        _pause()
        return ""

    def _send(self, agent: Agent) -> str:
        name = agent.name
        text = input(f"Tell {name}: ").strip() if name != "you" and not is_uncertain(name) else ""
        return self._quietly(["send", "--to", name, "--", text]) if text else ""

    def _hand_over(self, agent: Agent) -> str:
        name, tasks = agent.name, _tasks(agent)
        to = input(f"Hand over the claims of {name} to: ").strip() if tasks else ""
        handoffs = (["handoff", "-t", task.task, "--agent", task.owner, "--", to] for task in agent.tasks)
        return self._quietly(*handoffs) if to else ""

    def _release(self, agent: Agent) -> str:
        name, tasks = agent.name, _tasks(agent)
        if not tasks or agent.tasks[0].owner == self._context.agent:
            return self._quietly(*(["release", "-t", task] for task in tasks))
        reason = input(f"Take it away from {name}, who is told why. Reason: ").strip()
        forced = (["release", "-t", task, "--force", "--reason", reason] for task in tasks)
        return self._quietly(*forced) if reason else ""

    def _quietly(self, *commands: Sequence[str]) -> str:
        said = ""
        for words in commands:
            env = dict(self._context.env)
            ended = subprocess.run([*_PROGRAM, *words], env=env, capture_output=True, text=True, check=False)
            said = _first_line(ended.stdout + ended.stderr)
        return said


def _command(row: Row, *words: str) -> list[str]:
    return [*_PROGRAM, "-C", root_of(row.worktree), *words]


def _as_turn(part: Part | None) -> Part | None:
    """If only one turn is unseen, what is new is that turn."""
    return part._replace(name=str(part.turns[0])) if part and len(part.turns) == 1 else part


def _turn(option: str, part: Part) -> list[str]:
    return [option, part.name] if part.is_turn else []


def _paths(selected: Selected) -> list[str]:
    """The arguments that limit a command to the selected file, under both names if it was renamed."""
    paths = [selected.file.path, selected.file.old_path] if selected.file else []
    return ["--", *(glob.escape(os.fsdecode(repo_paths.to_bytes(path))) for path in paths if path)] if paths else []


def _confirm(row: Row, question: str) -> bool:
    if row.agent and row.agent.state == "working":
        output.result(f"{texts.said(row.name)} is still working.")
    return confirm(question)


def _losses(worktrees: Sequence[Place]) -> str:
    losses = [(worktree, loss) for worktree in worktrees for loss in worktree.losses]
    if not losses:
        return "No recent losses. For older ones: synapse-git recover"
    for worktree, loss in losses:
        output.result(f"\n{loss.by} took away {Reader().work_of(loss.of)} in {worktree.place}:")
        for path in loss.paths:
            output.result(f"  {path}")
        if loss.total > len(loss.paths):
            output.result(f"  and {loss.total - len(loss.paths)} more")
        output.result(loss.fix)
    _pause()
    return ""


def _pause() -> None:
    output.flush()
    input("\nPress Enter to go back. ")


def _has_output(command: Sequence[str], env: dict[str, str]) -> bool:
    with subprocess.Popen(command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        return bool(process.stdout and process.stdout.read(1))


def _no_changes(row: Row) -> str:
    return f"No uncommitted changes by {texts.said(row.name)}" if row.name else "No uncommitted changes"


def _first_line(text: str) -> str:
    return texts.said(text.strip().partition("\n")[0], most=None)


def _tasks(agent: Agent) -> list[str]:
    return [one.task for one in agent.tasks]
