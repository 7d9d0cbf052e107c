"""What ``status --watch`` draws on a terminal, from the hub's overview. Pure, apart from the time zone."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from rich.text import Text

from synapse_git.base import texts

_MARKS = {"refused": ("✕", "red"), "conflict": ("◆", "red"), "override": ("▲", "yellow")}
_STATES = {"working": "green", "idle": "", "ended": "dim"}
_MAX_NAME = 20
_MIN_NEWS = 4
_MAX_FILES = 5
_MAX_LOSSES = 2

Document = Mapping[str, Any]


class Row(NamedTuple):
    """An agent in a worktree."""

    worktree: Document
    agent: Document

    @property
    def key(self) -> tuple[str, str]:
        return self.worktree["worktree"] or self.worktree["project"], self.agent["name"]


class Screen(NamedTuple):
    """``worktrees``, ``news``: from the overview. ``ahead``: how far the hub's clock is ahead of this one."""

    worktrees: Sequence[Document]
    news: Sequence[Document]
    ahead: float
    width: int
    height: int

    def rows(self) -> list[Row]:
        return [Row(worktree, agent) for worktree in self.worktrees for agent in worktree["agents"]]

    def title(self) -> Text:
        agents = [row.agent for row in self.rows()]
        waiting = len({one["name"] for one in agents if one["waits"] or one["asks"]})
        agents = [one for one in agents if not one["waits"] and not one["asks"]]
        busy = len({one["name"] for one in agents if one["state"] == "working" or (one["tasks"] and not one["state"])})
        idle = len({one["name"] for one in agents if one["state"] == "idle"})
        title = Text(f"{busy} at work" if busy else "Nobody is at work", style="bold")
        title.append(f", {idle} idle" if idle else "")
        return title.append(f", {waiting} wait{'s' * (waiting == 1)}" if waiting else "", "yellow")

    def keys(self, selected: Row | None) -> Text:
        """Those that do something now, the most useful first."""
        keys = [("q", "quit"), ("↑↓", "select")]
        keys += [("a", "allow")] if any(row.agent["asks"] for row in self.rows()) else []
        keys += [("l", "losses")] if any(worktree["losses"] for worktree in self.worktrees) else []
        if selected:
            keys += [("d", "diff")]
            keys += [("c", "commit"), ("u", "undo")] if selected.agent["work"]["files"] else []
            keys += [("s", "send")] if selected.agent["name"] != "you" else []
            keys += [("r", "release"), ("h", "hand over")] if selected.agent["tasks"] else []
        shown = [Text.assemble((key, "bold"), f" {does}") for key, does in keys]
        if sum(len(one) + 2 for one in shown) > self.width:
            del shown[1]  # the arrows need no hint
        return Text("  " if sum(len(one) + 2 for one in shown) <= self.width else " ").join(shown)

    def lines(self, title: Text, selected: Row | None, foot: Text) -> list[Text]:
        """The whole screen."""
        listed = list(self._listing(selected))
        at = next((number for number, (_, is_selected) in enumerate(listed) if is_selected), 0)
        room = max(self.height - 3, 1)
        news = [Text(), Text("What happened", style="bold"), *map(self._news, reversed(self.news))] if self.news else []
        files = _files(selected.agent) if selected else []
        files = files if len(files) <= room // 2 else []
        news = news[: min(max(room - len(listed) - len(files), _MIN_NEWS), room // 2 if listed else room)]
        news = news if len(news) > 2 else []
        listed_room = max(room - len(files) - len(news), 1)
        first = max(0, min(at - listed_room // 2, len(listed) - listed_room))
        shown = [line for line, _ in listed[first : first + listed_room]]
        shown = [*(shown or [Text("Whoever edits a file here is shown.", "dim")]), *files, *news][:room]
        page = [title, Text(), *shown, *[Text()] * (room - len(shown)), foot]
        for line in page:
            line.no_wrap, line.overflow = True, "ellipsis"
        return page

    def _listing(self, selected: Row | None) -> Iterator[tuple[Text, bool]]:
        """Each line, and whether it is the selected one."""
        name_width = min(max((len(row.agent["name"]) for row in self.rows()), default=0), _MAX_NAME)
        count_width = max((len(_counts(row.agent["work"])) for row in self.rows()), default=0)
        for number, worktree in enumerate(self.worktrees):
            if number:
                yield Text(), False
            place = texts.said(worktree["place"] or worktree["project"], most=None)
            yield Text.assemble((place, "bold"), "  ", (texts.said(worktree["branch"]), "cyan")), False
            yield from ((line, False) for line in self._warnings(worktree))
            for agent in worktree["agents"]:
                is_selected = selected is not None and Row(worktree, agent).key == selected.key
                yield self._agent(agent, name_width, count_width, selected=is_selected), is_selected

    def _warnings(self, worktree: Document) -> Iterator[Text]:
        if worktree["problem"]:
            yield Text(f"  {texts.said(worktree['problem'], most=None)}", style="red")
        for one in worktree["losses"][:_MAX_LOSSES]:
            whose = " and ".join("yours" if name == "you" else name for name in one["of"])
            more = f" and {one['total'] - 1} more" if one["total"] > 1 else ""
            what = f"{one['by']} took away work of {whose} in {one['paths'][0]}{more}"
            yield Text(f"  ◆ {self._clock(one['at'])} {what}", style="red")
        if (earlier := len(worktree["losses"]) - _MAX_LOSSES) > 0:
            yield Text(f"    and {earlier} earlier", style="red")
        for one in worktree["conflicts"]:
            yield Text(f"  would conflict with {one['with']} in {texts.few(one['paths'], 2)}", style="yellow")

    def _agent(self, agent: Document, name_width: int, count_width: int, *, selected: bool) -> Text:
        name = Text(texts.said(agent["name"]), style="bold" if selected else "")
        name.truncate(name_width, overflow="ellipsis", pad=True)
        state = Text(agent["state"], style=_STATES.get(agent["state"], ""))
        if not state and agent["since"]:
            state = Text(texts.span(time.time() + self.ahead - agent["since"]), style="dim")
        state.align("left", len("working"))
        counts = _counts(agent["work"])
        counts.align("left", count_width)
        line = Text.assemble(("▌ " if selected else "  ", "green"), name, "  ", state, "  ", counts)
        line.append("  " if count_width else "")
        flags = _flags(agent)
        about = _about(agent)
        about.truncate(max(self.width - 1 - line.cell_len - flags.cell_len, 1), overflow="ellipsis")
        return Text.assemble(line, about, flags)

    def _news(self, one: Document) -> Text:
        mark, style = _MARKS.get(one["kind"], (" ", ""))
        moment = self._clock(one["at"])
        return Text.assemble("  ", (moment, "dim"), " ", (mark, style), " ", (one["agent"], "bold"), " ", one["text"])

    def _clock(self, at: float) -> str:
        return time.strftime("%H:%M", time.localtime(at - self.ahead))


def _counts(work: Document) -> Text:
    if not work["added"] and not work["removed"]:
        return Text()
    return Text.assemble((f"+{work['added']}", "green"), " ", (f"-{work['removed']}", "red"))


def _about(agent: Document) -> Text:
    """Its task, or else the file it is working on."""
    if agent["prompt"]:
        return Text(texts.said(agent["prompt"], most=None))
    if agent["everything"]:
        return Text("everything", style="dim")
    paths = [one["path"] for one in agent["work"]["first"]] or agent["paths"]
    if not paths:
        return Text("nothing unfinished", style="dim")
    folder, slash, file = paths[0].rpartition("/")
    others = (agent["work"]["files"] or agent["files"]) - 1
    return Text.assemble((folder + slash, "dim"), file, (f" and {others} more" if others else "", "dim"))


def _flags(agent: Document) -> Text:
    flags = Text()
    if agent["asks"]:
        flags.append("  needs your yes", "bold yellow")
    if agent["wanted"]:
        flags.append(f"  {texts.few(agent['wanted'], 2)} wait{'s' * (len(agent['wanted']) == 1)}", "yellow")
    for one in agent["waits"][:1]:
        flags.append(f"  waits for {one['for']}", "yellow")
    if agent["messages"]:
        flags.append(f"  {agent['messages']} unread", "cyan")
    return flags


def _files(agent: Document) -> list[Text]:
    """The selected agent's changed files."""
    work = agent["work"]
    if not work["files"]:
        return []
    shown = work["first"][:_MAX_FILES]
    width = max(len(_counts(one)) for one in shown)
    lines = [Text(), Text(f"Uncommitted, by {texts.said(agent['name'])}", style="bold")]
    for one in shown:
        counts = _counts(one)
        counts.align("left", width)
        lines.append(Text.assemble("  ", counts, "  ", one["path"]))
    if work["files"] > len(shown):
        lines.append(Text(f"  and {work['files'] - len(shown)} more", style="dim"))
    return lines
