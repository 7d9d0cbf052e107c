"""Compare ``synapse-git status`` for 30 worktrees with one `git status` in each."""

import statistics
from collections import defaultdict
from functools import partial

from tests.bench.large import WORKTREES, _children_s, _edit, _generated, _processor_s, _start, _text_files
from tests.bench.measure import Action, Row, medians, process
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS, Box

FILES = 7_000
ROUNDS = 7


def rows(box: Box) -> list[Row]:
    """Each linked worktree has an agent, a commit and an uncommitted edit."""
    box.done("synapse-git", "agents", "install", "claude", "--user")
    roots = [_generated(box, FILES)]
    paths = _text_files(box, roots[0])
    _start(box, roots[0])
    for number in range(1, WORKTREES):
        roots.append(root := box.cwd / f"worktree-{number}")
        box.done("git", "worktree", "add", "-q", root, cwd=roots[0])
        box.done("git", "commit", "-q", "--allow-empty", "-m", root.name, cwd=root)
        _edit(SimulatedAgent.started(box, root), paths[number])
    # Rewrite each index, because every `git status` would reread files that are as new as the index.
    for root in roots:
        box.run("git", "update-index", "-q", "--really-refresh", "--force-write-index", cwd=root)
    shown = box.done("synapse-git", "status", cwd=roots[0])
    assert shown.count("1 ahead") == shown.count("+1 -0") == WORKTREES - 1, shown

    in_each = [process(["git", "status"], box.env, root) for root in roots]
    processor_s = defaultdict(list)

    def counted(name: str, action: Action, clock=_children_s) -> None:
        began = clock()
        action()
        processor_s[name].append(clock() - began)

    ours = process([PROGRAMS / "synapse-git", "status"], box.env, roots[0])
    actions = {
        "ours": partial(counted, "ours", ours, partial(_processor_s, box)),
        "git": partial(counted, "git", lambda: [run() for run in in_each]),
    }
    wall_s = medians(actions, ROUNDS)
    what = f"`status`, {WORKTREES} worktrees of {FILES:,} files; baseline: `git status` in each"
    spent_ms = [statistics.median(processor_s[name]) * 1e3 for name in actions]
    return [
        Row(what, wall_s["ours"] * 1e3, wall_s["git"] * 1e3, 1.0),
        Row("the same in processor time, with the hub's", *spent_ms, 1.0),
    ]
