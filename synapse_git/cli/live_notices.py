"""The lines of the live view that are about no single change: the title, what needs the person, and today's events."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence

from rich.text import Text

from synapse_git.base import texts
from synapse_git.cli import worktree_table
from synapse_git.cli.worktree_table import Document
from synapse_git.views.reader import Reader
from synapse_git.views.worktree_rows import Need

_MARKS = {
    "refused": ("✕", "red"),
    "conflict": ("◆", "red"),
    "failed_landing": ("✕", "red"),
    "override": ("▲", "yellow"),
    "landing": ("✓", "green"),
}


def title(worktrees: Sequence[Document]) -> Text:
    agents = [agent for worktree in worktrees for agent in worktree["agents"]]
    waiting = {agent["name"] for agent in agents if agent["waits"] or agent["asks"]}
    free = [agent for agent in agents if agent["name"] not in waiting]
    busy = len(
        {agent["name"] for agent in free if agent["state"] == "working" or (agent["tasks"] and not agent["state"])}
    )
    idle = len({agent["name"] for agent in free if agent["state"] == "idle"})
    needy = sum(worktree["need"] not in (Need.WORKING, Need.NOTHING) for worktree in worktrees)
    line = Text.assemble((f"{busy} at work" if busy else "Nobody is at work", "bold"), f", {idle} idle" * bool(idle))
    if waiting:
        line.append(f", {len(waiting)} wait{'s' * (len(waiting) == 1)}", "yellow")
    if needy and len(worktrees) > 1:
        line.append(f". {texts.count(needy, 'worktree')} need{'s' * (needy == 1)} you", "yellow")
    return line


def notices(worktrees: Sequence[Document]) -> list[Text]:
    """The most urgent first."""
    agents = [agent for worktree in worktrees for agent in worktree["agents"]]
    lines = [
        *((f"{agent['name']} needs your yes. Press a", "bold yellow") for agent in agents if agent["asks"]),
        *((f"{loss}. Press l", "red") for loss in _losses(worktrees)),
        *((worktree["problem"], "red") for worktree in worktrees if worktree["problem"]),
        *((what, "red") for what, _ in worktree_table.failed_landings(worktrees)),
        *((conflict, "yellow") for conflict in _conflicts(worktrees)),
        *((wait, "yellow") for agent in agents for wait in _waits(agent)),
        *(
            (f"{texts.count(agent['messages'], 'unread message')} for {agent['name']}", "cyan")
            for agent in agents
            if agent["messages"]
        ),
    ]
    return [Text(texts.said(text, most=None), style) for text, style in dict.fromkeys(lines)]


def events(news: Sequence[Document], activity: Sequence[Document], ahead: float) -> list[Text]:
    """Newest first. ``ahead``: how far the hub's clock is ahead of this one."""
    lines = []
    for event in sorted([*news, *activity], key=lambda event: event["at"])[::-1]:
        moment = time.strftime("%H:%M", time.localtime(event["at"] - ahead))
        subject = texts.said(event.get("subject") or event["agent"])
        mark = _MARKS.get(event["kind"], (" ", ""))
        prompt = f": “{texts.said(event['prompt'])}”" if event.get("prompt") else ""
        lines.append(Text.assemble((moment, "dim"), " ", mark, " ", (subject, "bold"), " ", event["text"], prompt))
    return lines


def _losses(worktrees: Sequence[Document]) -> Iterator[str]:
    for loss in (loss for worktree in worktrees for loss in worktree["losses"]):
        yield f"{loss['by']} took away {Reader().work_of(loss['of'])} in {texts.few(loss['paths'], 1, loss['total'])}"


def _conflicts(worktrees: Sequence[Document]) -> Iterator[str]:
    for worktree in worktrees:
        for conflict in worktree["conflicts"]:
            pair = " and ".join(sorted((worktree["name"], conflict["name"])))
            yield f"{pair} would conflict in {texts.few(conflict['paths'], 2)}"


def _waits(agent: Document) -> Iterator[str]:
    for wait in agent["waits"]:
        verb = "wait" if agent["name"] == "you" else "waits"
        yield f"{agent['name']} {verb} for {wait['for']}: {texts.few(wait['paths'], 2) or 'everything'}"
