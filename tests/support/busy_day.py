"""An account with five hours of simulated activity by a person and several agents, for tests of the views."""

import time
from pathlib import Path
from typing import Any

from synapse_git.base.constants import AUTOMATIC
from synapse_git.repo import checkout_ids
from synapse_hub.core.commands import (
    ClaimEdit,
    Command,
    RecordOverride,
    RegisterWorktree,
    ReleaseClaim,
    SendMessage,
    TakeClaim,
)
from synapse_hub.core.state import State
from tests.hub.services import FakeClock, running
from tests.support.box import Box

# Minutes ago, who, what, and with which files.
DAY = """
291 ana       edits   src/shop/cart.py src/shop/prices.py
284 claude-1  edits   src/login/form.py src/login/session.py tests/test_login.py
262 codex-1   edits   src/search/index.py
258 claude-1  asks    src/shop/prices.py
255 ana       commits
249 claude-1  commits
231 claude-2  edits   src/shop/checkout.py src/shop/mail.py
226 claude-1  edits   src/login/reset.py
219 claude-1  asks    src/shop/mail.py
216 claude-1  says    claude-2 Can I have mail.py for the reset link when you are done?
204 claude-2  says    claude-1 In ten minutes. I am moving the templates out of it.
192 claude-2  commits
188 claude-1  edits   src/shop/mail.py
171 claude-1  commits
168 codex-1   commits
150 codex-1   edits   src/search/index.py src/search/rank.py tests/test_rank.py
139 ana       edits   src/shop/cart.py
133 claude-2  edits   src/shop/stock.py src/shop/orders.py migrations/0042_stock.sql
118 ana       commits
97  claude-2  commits
81  claude-1  edits   src/api/routes.py src/api/errors.py
74  gemini-1  edits   docs/api.md docs/errors.md
66  gemini-1  asks    src/api/errors.py
58  codex-1   commits
52  claude-1  commits
47  codex-1   edits   src/search/synonyms.py src/search/index.py
41  claude-2  edits   src/shop/orders.py src/shop/refund.py tests/test_refund.py tests/test_orders.py
33  ana       overrides src/shop/orders.py the release is cut at noon
25  claude-1  edits   src/login/session.py src/login/tokens.py
12  gemini-1  commits
9   gemini-1  edits   docs/refunds.md
6   gemini-1  asks    src/shop/refund.py
4   claude-2  says    gemini-1 The names in refund.py still change. I tell you when they stand.
2   claude-1  edits   tests/test_tokens.py
"""


def make(root: Path) -> Box:
    """Create the account below ``root``, and replay `DAY` into its hub's journal. The hub is not started.

    Use the result as a context manager. Its working directory is the repository.
    """
    box = Box(root)
    box.cwd = box.home
    box.cwd = shop = box.init("shop")
    for path in {word for line in DAY.splitlines() for word in line.split()[3:] if "/" in word}:
        box.write(path, "".join(f"line {number} of {path}\n" for number in range(1, 40)))
    box.done("git", "add", ".")
    box.done("git", "commit", "-qm", "Shop")
    box.done("git", "worktree", "add", "-q", "../shop-search", "-b", "search")
    box.state.mkdir(parents=True, mode=0o700)
    clock, project = FakeClock(), f"local:{checkout_ids.ensure(f'{shop}/.git', 'repository')}"
    with running(box.state, clock) as rig:
        trees = []
        for git_dir, name, branch in (
            (".git", "shop", "main"),
            (".git/worktrees/shop-search", "shop-search", "search"),
        ):
            trees.append(f"wt:{checkout_ids.ensure(f'{shop}/{git_dir}', 'worktree')}")
            given = {"root": f"{box.home}/{name}", "repository": f"{shop}/.git", "namespace": project, "branch": branch}
            rig.do(RegisterWorktree(worktree=trees[-1], layers=("guard",), **given))
        for line in DAY.strip().splitlines():
            ago, who, verb, *words = line.split()
            clock.at = time.time() - 60 * int(ago)
            place = {"agent": who, "namespace": project}
            for command in _commands(place, trees[who == "codex-1"], verb, [*words], rig.hub.state, clock.at):
                rig.do(command)
    return box


def _commands(place: dict[str, Any], tree: str, verb: str, words: list[str], state: State, now: float) -> list[Command]:
    who = place["agent"]
    match verb:
        case "edits":
            task: dict[str, Any] = place | {"task_id": f"{AUTOMATIC}{who}", "principal": "uid:0"}
            return [TakeClaim(**task, worktree=tree, paths=tuple(words), add=True, ttl_s=36_000)]
        case "commits":
            return [ReleaseClaim(**place, task_id=one.task_id) for one in state.owned(who, now)]
        case "asks":
            return [ClaimEdit(**place, principal="uid:0", worktree=tree, paths=tuple(words))]
        case "overrides":
            return [RecordOverride(**place, worktree=tree, paths=tuple(words[:1]), reason_text=" ".join(words[1:]))]
        case _:
            return [SendMessage(agent=who, to=words[0], body=" ".join(words[1:]))]
