"""What ``status --watch`` draws: what needs the person, the worktrees, and the selected changes beside their diff."""

from __future__ import annotations

import textwrap
from collections.abc import Sequence
from enum import Enum, auto
from itertools import zip_longest
from typing import NamedTuple

from rich.text import Text

from synapse_git.base import repo_paths, texts
from synapse_git.cli.common import columns
from synapse_git.cli.live import diff, keys, notices
from synapse_git.cli.live.diff import Drawn, Remarks, Spot
from synapse_git.cli.live.selection import Pane, Position, Row, Selected, key_of
from synapse_git.cli.worktrees import table as worktree_table
from synapse_git.cli.worktrees.table import Column
from synapse_git.views.items import ListedItem
from synapse_git.views.reader import Reader
from synapse_git.views.replies.overview import Activity, News, Place
from synapse_git.views.replies.rows import Need

_STATES = {"working": "green", "ended": "dim", "asks you": "bold yellow", "failed": "red", "waits": "yellow"}
_PROGRESS = {Need.FAILURE: "red", Need.CONFLICT: "yellow", Need.NOTHING: "dim"}
_MAX_NEEDS = 8
_MAX_NOTICES = 2
# In a narrower terminal the lists and the diff take turns.
_SIDE_BY_SIDE = 72
_DIVIDER = " │ "


class Page(Enum):
    """What the lower part shows."""

    REVIEW = auto()
    EVENTS = auto()
    HELP = auto()


class View(NamedTuple):
    """The overview, as far as it is about this repository. ``ahead``: how far the hub's clock is ahead of this one."""

    worktrees: Sequence[Place] = ()
    news: Sequence[News] = ()
    activity: Sequence[Activity] = ()
    ahead: float = 0.0
    needs: Sequence[ListedItem] = ()

    def rows(self) -> list[Row]:
        rows = []
        for worktree in self.worktrees:
            rows += [Row(worktree, agent) for agent in worktree.agents] or [Row(worktree, None)]
        return rows


class Frame(NamedTuple):
    """``position``: as far as the text allows it. ``page_size``: how many of its rows are visible."""

    lines: list[Text]
    position: Position
    page_size: int
    spot: Spot | None


class Screen:
    """It keeps the lines of the last diff, since wrapping a long one takes a while. ``remarks`` are drawn in it."""

    def __init__(self) -> None:
        self.remarks: Remarks = {}
        self._diff_of: tuple[object, object, int, Remarks] = (None, None, 0, {})
        self._diff: list[Drawn] = []

    def draw(
        self, view: View, selected: Selected, focus: Pane, page: Page, position: Position, size: tuple[int, int]
    ) -> Frame:
        """All but the first and the last line of a terminal of this width and height."""
        width, height = size[0], max(size[1] - 2, 3)
        top = [
            *_first(notices.needs_you(view.needs), min(_MAX_NEEDS, height // 5), width),
            *_table(view, selected.row, focus, width, max(height // 3, 2)),
            *_first(notices.notices(view.worktrees), min(_MAX_NOTICES, height // 10), width),
        ]
        room = max(height - len(top) - 1, 1)
        has_lists = page is Page.REVIEW and bool(selected.parts) and (width >= _SIDE_BY_SIDE or focus is not Pane.DIFF)
        left = 0 if not has_lists else min(max(width * 3 // 8, 28), 48) if width >= _SIDE_BY_SIDE else width
        right = width - left - len(_DIVIDER) if left else width
        heading, text = self._text(view, selected, page, right) if right > 0 else ("", [])
        has_cursor = focus is Pane.DIFF and page is Page.REVIEW and bool(selected.files)
        scroll, cursor = position = _within(position, text, room, has_cursor=has_cursor)
        if len(text) > room:
            heading += f", {scroll + 1}–{scroll + room} of {len(text)}"
        rule = _rule(heading, right + 1 if left else width, has_focus=focus is Pane.DIFF)
        body = [row.text for row in text[scroll : scroll + room]]
        if cursor is not None:
            body[cursor - scroll] = _under_cursor(text[cursor])
        if left:
            left_rule = _rule(_whose(selected, left), min(left + 1, width), has_focus=focus is Pane.CHANGES)
            rule = Text.assemble(left_rule, ("┬", "dim"), rule) if right > 0 else left_rule
            divider = (_DIVIDER if right > 0 else "", "dim")
            pairs = zip_longest(_lists(selected, focus, left, room), body, fillvalue=Text())
            body = [Text.assemble(listed, divider, line) for listed, line in pairs]
        lines = [*top, rule, *body, *[Text()] * (room - len(body))]
        return Frame(lines[:height], position, room, None if cursor is None else text[cursor].spot)

    def _text(self, view: View, selected: Selected, page: Page, width: int) -> tuple[str, list[Drawn]]:
        """The heading and the lines of the pane that scrolls."""
        if page is Page.HELP:
            return "Keys", [*map(Drawn, keys.help_lines())]
        if page is Page.EVENTS or not selected.part:
            events = notices.events(view.news, view.activity, view.ahead) or [Text("Nothing yet.", "dim")]
            listed = [*notices.needs_you(view.needs), *notices.notices(view.worktrees)]
            first = listed if page is Page.EVENTS else _why_nothing(selected)
            return "What happened today", [*map(Drawn, [*first, *[Text()] * bool(first), *events])]
        note = [Drawn(Text(line, "yellow")) for line in textwrap.wrap(selected.note, width)]
        if not selected.files:
            nothing = Text("Loading …" if selected.files is None else "No changes.", "dim")
            return selected.part.label, note or [Drawn(nothing)]
        files, file, drawn_width, remarks = self._diff_of
        if files is not selected.files or file is not selected.file or drawn_width != width or remarks != self.remarks:
            self._diff_of = selected.files, selected.file, width, self.remarks
            self._diff = diff.draw([selected.file] if selected.file else selected.files, width, self.remarks)
        return selected.part.label, [*note, *self._diff]


def _first(lines: list[Text], most: int, width: int) -> list[Text]:
    """At most so many lines, indented. The last says how many are hidden."""
    if len(lines) > most > 1:
        lines = [*lines[: most - 1], Text(f"and {len(lines) - most + 1} more. Press e", "dim")]
    return [_item(line, width, is_selected=False, has_focus=False) for line in lines[:most]]


def _whose(selected: Selected, width: int) -> str:
    """The heading of the lists. If it is too long, the name is what stays."""
    name = texts.said(selected.row.name) if selected.row else ""
    heading = f"Changes by {name}" if name else "Changes"
    return heading if columns.width_of(heading) + 3 <= width else name


def _within(position: Position, rows: Sequence[Drawn], room: int, *, has_cursor: bool) -> Position:
    """The cursor stays on a row, and the pane scrolls to show it."""
    scroll = max(0, min(position.scroll, len(rows) - room))
    if not has_cursor or not rows:
        return Position(scroll)
    cursor = position.cursor
    if cursor is None:
        visible = enumerate(rows[scroll : scroll + room], scroll)
        cursor = next((at for at, row in visible if row.spot and row.spot.line.sign != " "), scroll)
    cursor = max(0, min(cursor, len(rows) - 1))
    return Position(min(max(scroll, cursor - room + 1), cursor), cursor)


def _under_cursor(row: Drawn) -> Text:
    """The mark shows without colours too. It takes the place of a blank, so that nothing moves."""
    if row.text.plain[:1].strip():
        return Text.assemble(row.text, style="reverse")
    return Text.assemble(("▶", "blue"), row.text[1:], style="bold")


def _why_nothing(selected: Selected) -> list[Text]:
    if selected.note:
        return [Text(selected.note, "red")]
    agent = selected.row.agent if selected.row else None
    if agent and agent.tasks and not agent.state:
        return [
            Text(f"No hooks tell what {texts.said(agent.name)} writes. Press d for the changes to its files.", "dim")
        ]
    return [Text("Nothing to review here.", "dim")] if selected.row else []


def _table(view: View, selected: Row | None, focus: Pane, width: int, most: int) -> list[Text]:
    rows = view.rows()
    if not rows:
        return [Text("Whoever edits a file here is shown.", "dim")]
    headings, *cells = worktree_table.lay_out(view.worktrees, Reader(), width - 2)
    at = [*map(key_of, rows)].index(key_of(selected)) if selected else 0
    lines = []
    for number, (row, texts_of_row) in enumerate(zip(rows, cells, strict=True)):
        styled = Text(columns.GAP).join(_cell(column, text, row) for column, text in texts_of_row.items())
        lines.append(_item(styled, width, is_selected=number == at, has_focus=focus is Pane.AGENTS))
    return [Text("  " + columns.GAP.join(headings.values()), "dim"), *_window(lines, at, most, width)]


def _cell(column: str, text: str, row: Row) -> Text:
    if column == Column.UNCOMMITTED:
        cell = Text(text)
        cell.highlight_regex(r"\+\d+", "green")
        cell.highlight_regex(r"-\d+", "red")
        return cell
    styles: dict[str, str] = {
        Column.BRANCH: "cyan",
        Column.STATE: _STATES.get(text.strip(), ""),
        Column.COMMITS: _PROGRESS.get(row.worktree.need, ""),
    }
    return Text.assemble((text, styles.get(column, "")))


def _lists(selected: Selected, focus: Pane, width: int, height: int) -> list[Text]:
    """The changes, and below them the files. Exactly ``height`` lines."""
    files = selected.files or ()
    changes = [
        _item(
            _counted(part.label, part.added, part.removed, width),
            width,
            is_selected=part == selected.part,
            has_focus=focus is Pane.CHANGES,
        )
        for part in selected.parts
    ]
    labels = [
        _counted("All files", sum(file.added for file in files), sum(file.removed for file in files), width),
        *(_counted(repo_paths.show(file.path), file.added, file.removed, width, keep_end=True) for file in files),
    ]
    at = next((number for number, file in enumerate(files, 1) if file is selected.file), 0)
    listed = [
        _item(label, width, is_selected=number == at, has_focus=focus is Pane.FILES)
        for number, label in enumerate(labels)
    ]
    lines = _window(changes, selected.parts.index(selected.part) if selected.part else 0, max(height // 2, 1), width)
    if files and height - len(lines) > 1:
        lines.append(_rule(texts.count(len(files), "file"), width, has_focus=focus is Pane.FILES))
        lines += _window(listed, at, height - len(lines), width)
    return [*lines, *[Text(" " * width)] * (height - len(lines))]


def _counted(label: str, added: int, removed: int, width: int, *, keep_end: bool = False) -> Text:
    counts = diff.counts(added, removed)
    room = max(width - 3 - len(counts), 1)
    return Text.assemble(columns.padded(label, room, keep_end=keep_end), " ", counts)


def _item(text: Text, width: int, *, is_selected: bool, has_focus: bool) -> Text:
    """The mark differs with the focus, so that it shows without colours too."""
    mark = ("▶ " if has_focus else "▌ ", "blue" if has_focus else "dim") if is_selected else "  "
    line = Text.assemble(mark, text, style="bold" if is_selected else "")
    line.rstrip()
    line.truncate(width, overflow="ellipsis", pad=True)
    return line


def _window(lines: list[Text], at: int, most: int, width: int) -> list[Text]:
    """At most so many lines, around the one ``at``. The last says how many are hidden."""
    if len(lines) <= most:
        return lines
    visible = most - 1 if most > 2 else most
    first = max(0, min(at - visible // 2, len(lines) - visible))
    hidden = {"↑": first, "↓": len(lines) - first - visible}
    hint = "  ".join(f"{arrow} {number} more" for arrow, number in hidden.items() if number)
    return [*lines[first : first + visible], Text(columns.padded(f"  {hint}", width), "dim")][:most]


def _rule(heading: str, width: int, *, has_focus: bool) -> Text:
    label = f" {columns.cut(heading, max(width - 4, 1))} "
    rest = "─" * (width - 1 - columns.width_of(label))
    return Text.assemble(("─", "dim"), (label, "bold blue" if has_focus else "bold"), (rest, "dim"))
