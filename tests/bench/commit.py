"""Measure how much time our Git hooks add to a commit, a rebase and a fetch.

During the commit and the rebase, another agent holds a claim in the repository.
"""

import json
import os
import resource
import statistics
import sys
import time
from pathlib import Path

from tests.bench.measure import Action, Row, medians, process, turns
from tests.support.box import Box

ROUNDS = {1: 20, 1_000: 20, 20_000: 8}
GOALS = {1: 0.8, 1_000: 1.0, 20_000: 1.0}
COMMITS, BRANCHES = 30, 400
_SEEN_S = 0.15
_RECORDED_S = 0.6
_COMMIT = ("git", "commit", "-qm", "change")


def rows(box: Box) -> list[Row]:
    """Measure commits of three sizes, then the rebase and the fetch.

    The baseline for a commit is a pre-commit hook that only starts Python. For many files, the time of Git's own diff
    is added to it. The baseline for the other operations is a repository without hooks.
    """
    found = []
    for count in (1, 1_000, 20_000):
        found += _commits(box, count)
    return [*found, *_operations(box)]


def _commits(box: Box, count: int) -> list[Row]:
    kinds = ("plain", "floor", "guard")
    roots = {kind: _repository(box, f"{kind}-{count}", count) for kind in kinds}
    hook = roots["floor"] / ".git/hooks/pre-commit"
    hook.write_text(f"#!/bin/sh\nexec '{sys.executable}' -I -S -c pass\n")
    hook.chmod(0o755)
    _guard(box, roots["guard"])
    env = box.env | {"SYNAPSE_AGENT": "ana"}
    actions = {kind: process(_COMMIT, env, root) for kind, root in roots.items()}
    before = {kind: _stage_change(box, root) if count == 1 else _back_to_base(root) for kind, root in roots.items()}
    diff = ["git", "diff-index", "--cached", "--no-renames", "--name-only", "-z", "HEAD"]
    actions["diff"], before["diff"] = process(diff, env, roots["plain"]), before["plain"]
    taken = turns(actions, ROUNDS[count], before)

    # Subtract times from the same round, so that changes in the machine's load cancel out.
    added, floor = (_median_difference(taken[kind], taken["plain"]) for kind in ("guard", "floor"))
    if count > 1:
        floor += statistics.median(taken["diff"])
    files = "1 file" if count == 1 else f"{count:,} files"
    found = [Row(f"added to `git commit` of {files}", added * 1e3, floor * 1e3, GOALS[count])]
    if count == 1:
        spent = {kind: _processor_s(box, actions[kind], before[kind]) for kind in kinds}
        added, floor = spent["guard"] - spent["plain"], spent["floor"] - spent["plain"]
        found.append(Row("processor time of the same, the hub's included", added * 1e3, floor * 1e3, GOALS[count]))
    return found


def _processor_s(box: Box, action: Action, before: Action) -> float:
    """Return the mean processor time of one commit, including the hub and the programs that it starts."""
    hub, spent = Path(f"/proc/{box.hub_pid()}/stat"), 0.0

    def used() -> float:
        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        ticks = sum(map(int, hub.read_text().rpartition(")")[2].split()[11:15]))
        return children.ru_utime + children.ru_stime + ticks / os.sysconf("SC_CLK_TCK")

    for _ in range(ROUNDS[1]):
        before()
        began = used()
        action()
        time.sleep(_RECORDED_S)
        spent += used() - began
    return spent / ROUNDS[1]


def _operations(box: Box) -> list[Row]:
    """Measure a rebase, which makes many commits, and a fetch, which edits nothing.

    The repository for the fetch has no claim. A claim would start a watcher that inspects each new reference, which is
    not a cost of the hooks.
    """
    many = box.init("many")
    head = box.done("git", "rev-parse", "HEAD", cwd=many)
    lines = "".join(f"create refs/heads/n/{number} {head}" for number in range(BRANCHES))
    box.done("git", "update-ref", "--stdin", cwd=many, stdin=lines.encode())
    rebase = ("git rebase -q --onto over base work", "git checkout -q main; git branch -qf work rest")
    gone = "git for-each-ref --format='delete %(refname)' refs/remotes | git update-ref --stdin"
    return [
        _beside_no_hooks(box, f"`git rebase` of {COMMITS} commits", *rebase, goal=5.0, claimed=True),
        _beside_no_hooks(box, f"`git fetch` of {BRANCHES} branches", "git fetch -q many", gone, goal=1.1),
    ]


def _beside_no_hooks(box: Box, what: str, done: str, undone: str, *, goal: float, claimed: bool = False) -> Row:
    """Time the shell line ``done`` with and without hooks. The shell line ``undone`` resets the repository first."""
    actions, before = dict[str, Action](), dict[str, Action]()
    for kind in ("floor", "guard"):
        root = box.cwd / f"{kind}-{done.split()[1]}"
        _branches(box, root)
        if kind == "guard":
            _guard(box, root, claimed=claimed)
        actions[kind] = process(["sh", "-ec", done], box.env | {"SYNAPSE_AGENT": "ana"}, root)
        before[kind] = process(["sh", "-c", undone], box.env | {"SYNAPSE_AGENT": "ana"}, root)
    taken = medians(actions, 7, before)
    return Row(what, taken["guard"] * 1e3, taken["floor"] * 1e3, goal)


def _guard(box: Box, root: Path, *, claimed: bool = True) -> None:
    """Install the guard. If ``claimed``, add a claim and wait until its watcher has scanned every file.

    That first scan is not a cost of the hooks, so it must not be measured.
    """
    box.done("synapse-git", "install", cwd=root)
    if not claimed:
        return
    box.done("synapse-git", "claim", "-t", root.name, "elsewhere", cwd=root, agent="bob")
    deadline = time.monotonic() + 20.0
    while time.monotonic() < deadline and not any(
        one["root"] == str(root) and (one.get("watch") or {}).get("state") == "live"
        for one in json.loads(box.done("synapse-git", "status", "--json", cwd=root))["worktrees"]
    ):
        time.sleep(0.5)


def _stage_change(box: Box, root: Path) -> Action:
    """Return an action that stages a change of one file, and gives the hub time to record it."""

    def stage() -> None:
        box.write("src/0/0.txt", f"{time.time_ns()}\n", cwd=root)
        box.done("git", "add", ".", cwd=root)
        time.sleep(_RECORDED_S)

    return stage


def _back_to_base(root: Path) -> Action:
    """Return an action that undoes the commit, which is quicker than changing many files again.

    The time of the next commit then includes the check for a stale index.
    """
    branch = root / ".git/refs/heads/main"
    base = (root / ".git/refs/tags/base").read_text()

    def back() -> None:
        branch.write_text(base)
        time.sleep(_SEEN_S)

    return back


def _median_difference(longer: list[float], shorter: list[float]) -> float:
    return statistics.median(more - less for more, less in zip(longer, shorter, strict=True))


def _repository(box: Box, name: str, count: int) -> Path:
    """Create a repository with ``count`` files, committed with the tag ``base`` and then changed and staged."""
    root = box.cwd / name
    box.done("git", "init", "-q", root)
    for text in ("before", "after"):
        for number in range(count):
            box.write(f"src/{number // 200}/{number}.txt", f"{text}\n", cwd=root)
        box.done("git", "add", ".", cwd=root)
        if text == "before":
            box.done("git", "commit", "-qm", "base", cwd=root)
            box.done("git", "tag", "base", cwd=root)
    return root


def _branches(box: Box, root: Path) -> None:
    """Create a repository in which ``work`` and ``rest`` are `COMMITS` commits ahead of ``base``, and ``over`` one."""
    box.init(root.name)
    box.done("git", "remote", "add", "many", box.cwd / "many", cwd=root)
    box.done("git", "branch", "base", cwd=root)
    for branch, commits in (("over", 1), ("rest", COMMITS)):
        box.done("git", "checkout", "-q", "-b", branch, "base", cwd=root)
        for number in range(commits):
            box.write(f"{branch}/{number}.txt", cwd=root)
            box.done("git", "add", ".", cwd=root)
            box.done("git", "commit", "-qm", f"{number}", cwd=root)
    box.done("git", "branch", "work", cwd=root)
    box.done("git", "checkout", "-q", "main", cwd=root)
