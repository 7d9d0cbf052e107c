"""The base of a state machine in which three agents use Git in two checkouts of one repository.

Claims are taken and released at random. `Checkouts.perform` runs a Git command and checks the guard's rule: no commit
changes a path that another agent holds, and a command is refused only if it would have.
"""

import shutil
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule

from synapse_git.repo import checkout
from tests.model_based.git.layouts import FILES, Layout
from tests.model_based.git.oracle import Key, Oracle, Touched
from tests.support.box import Box, Result

AGENTS = ("ana", "bob", "cay")
PLACES = ("main", "side")
SHARED = "shared"
SCOPES = (*FILES, "f", "g", "new")

_QUIET = {"GIT_EDITOR": "true"}

# The files that mark an unfinished operation, and the command that ends each. `git am` uses the same directory as a
# rebase, so its mark comes first.
_GIVING_UP = {
    "rebase-apply/applying": ("am", "--abort"),
    "rebase-apply": ("rebase", "--abort"),
    "rebase-merge": ("rebase", "--abort"),
    "sequencer": ("cherry-pick", "--quit"),
    "MERGE_HEAD": ("merge", "--quit"),
    "CHERRY_PICK_HEAD": ("cherry-pick", "--quit"),
    "REVERT_HEAD": ("revert", "--quit"),
}


class Actor(NamedTuple):
    """The agent that runs a command, the checkout in which it runs, and whether it overrides the guard."""

    agent: str
    place: str
    override: bool

    @property
    def other(self) -> str:
        return PLACES[self.place == "main"]


actors = st.builds(
    Actor, st.sampled_from(AGENTS), st.sampled_from(PLACES), st.integers(0, 9).map(lambda number: number == 9)
)


def refused(ended: Result) -> bool:
    """Return true if the guard stopped the command.

    The guard also prints the conflicts that were overridden, and such a command may still fail for another reason.
    """
    return ended.code != 0 and "(SCOPE_CONFLICT)" in ended.err


def _make_room(root: Path, path: str) -> None:
    """Remove any file or symlink among the parents of ``path``, and any symlink or directory at ``path``."""
    file = root / path
    for found in (*reversed(file.parents[: path.count("/")]), file):
        if found.is_symlink() or (found != file and found.is_file()):
            found.unlink()
    if file.is_dir():
        shutil.rmtree(file)


class Checkouts(RuleBasedStateMachine):
    """One run of the machine. The test sets ``box`` and ``layout``, and each run gets its own repository."""

    box: Box
    layout: Callable[[Box, str], Layout]
    runs = 0

    @initialize()
    def start(self) -> None:
        """Create both guarded checkouts at the same commit, and take the initial claims."""
        type(self).runs += 1
        made = type(self).layout(self.box, f"machine-{self.runs}")
        self.roots, self.number = made.roots, 0
        keys = {place: self._key(place, made.prefix if place == "main" else "") for place in PLACES}
        self.oracle = Oracle(self.box, self.roots, keys)
        self.keys = keys | {SHARED: keys["main"]._replace(tree="")}
        for agent, place, path in (
            ("bob", "main", "f"),
            ("cay", "main", "g/c"),
            ("bob", "side", "g"),
            ("ana", "side", "top"),
            ("cay", SHARED, "f/b"),
        ):
            self.claim(agent, place, [path])

    # ---- claims ----

    @rule(
        agent=st.sampled_from(AGENTS),
        place=st.sampled_from((*PLACES, SHARED)),
        paths=st.lists(st.sampled_from(SCOPES), min_size=1, max_size=2),
    )
    def widen(self, agent: str, place: str, paths: list[str]) -> None:
        """Add paths to an agent's claim."""
        self.claim(agent, place, paths)

    def claim(self, agent: str, place: str, paths: list[str]) -> None:
        _, tree, prefix = self.keys[place]
        body = self._task(agent, place) | {"worktree": tree, "paths": [prefix + path for path in paths], "add": True}
        assert self.oracle.hub("POST", "/v2/claim", body).get("reason", "SCOPE_CONFLICT") == "SCOPE_CONFLICT"

    @rule(agent=st.sampled_from(AGENTS), place=st.sampled_from((*PLACES, SHARED)))
    def release(self, agent: str, place: str) -> None:
        self.oracle.hub("POST", "/v2/release", self._task(agent, place))

    def teardown(self) -> None:
        """Release all claims, since the runs share a hub and the hub limits the number of claims."""
        for agent in AGENTS:
            for place in (*PLACES, SHARED):
                self.release(agent, place)

    def _task(self, agent: str, place: str) -> dict[str, object]:
        namespace = self.keys[place].namespace
        return {"task_id": f"{agent}-{place}-{self.runs}", "agent": agent, "namespace": namespace}

    def _key(self, place: str, prefix: str) -> Key:
        here = checkout.find(str(self.roots[place]), self.box.env)
        return Key(here.namespace(create=True), here.tree(create=True), prefix)

    # ---- helpers for all operations ----

    def git(self, place: str, *arguments: str) -> Result:
        """Run a setup command that overrides the guard. It is not checked, and may fail."""
        return self.box.git(*arguments, cwd=self.roots[place], env={**_QUIET, "SYNAPSE_OVERRIDE": "machine"})

    def write(self, place: str, paths: list[str]) -> None:
        for path in paths:
            self.number += 1
            _make_room(self.roots[place], path)
            self.box.write(path, f"{self.number}\n", cwd=self.roots[place])

    def perform(
        self,
        who: Actor,
        *command: str,
        due: Touched | None = None,
        whole: bool = True,
        cwd: Path | None = None,
        stdin: str = "",
    ) -> Result:
        """Run a Git command, and assert that the guard was neither too strict nor too lax.

        Args:
            due: The paths that the command would change, if the index does not show them after a refusal.
            whole: See `Oracle.made`.
        """
        heads = {place: self.oracle.head(place) for place in PLACES}
        held, known = self.oracle.held(who.agent), self.oracle.known()
        env = _QUIET | ({"SYNAPSE_OVERRIDE": "machine"} if who.override else {})
        where = cwd or self.roots[who.place]
        ended = self.box.git(*command, agent=who.agent, cwd=where, env=env, stdin=stdin.encode())
        told = f"{command} by {who.agent} in {who.place}"
        assert "Traceback" not in ended.err and "this is a bug" not in ended.err, ended.err
        if refused(ended):
            rightly = (due or self.oracle.staged(who.place)).within(held[who.place])
            assert rightly and not who.override, f"{told} was refused for nothing:\n{ended.err}"
        for place in PLACES:
            wronged = self.oracle.made(place, heads[place], known, whole=whole).within(held[place])
            assert who.override or not wronged, f"{told} changed {wronged} in {place}"
        return ended

    def see_through(self, who: Actor, verb: str, ended: Result, begun: str, answer: str, *, whole: bool = True) -> None:
        """Answer each merge conflict with ``--continue``, ``--skip`` or ``--abort``, until the operation ends.

        ``begun`` is the commit at which the operation began. After a refusal, the advice must lead back to it.
        """
        for _ in range(4):
            if refused(ended):
                self.give_up(who.place, ended, begun)
            if ended.code == 0 or refused(ended) or not self._under_way(who.place):
                break
            if answer == "continue":
                self.write(who.place, sorted(self.oracle.differ(who.place, "--diff-filter=U")))
                self.git(who.place, "add", "-A", "--sparse")
            ended = self.perform(who, verb, f"--{answer}", whole=whole)
        self.tidy(who.place)

    def give_up(self, place: str, ended: Result, begun: str) -> None:
        """Run the abort command that the refusal prints, if any, and assert that HEAD is back at ``begun``."""
        for line in ended.err.splitlines():
            if line.startswith("Abort the"):
                self.box.done("sh", "-c", line.partition(":  ")[2], cwd=self.roots[place])
                assert self.oracle.ask(place, "status", "--porcelain") == []
        assert self.oracle.head(place) == begun

    def _under_way(self, place: str) -> list[str]:
        git_dir = Path(self.oracle.ask(place, "rev-parse", "--absolute-git-dir")[0])
        return [mark for mark in _GIVING_UP if (git_dir / mark).exists()]

    def tidy(self, place: str) -> None:
        """End whatever is under way, so that the next operation starts from a clean checkout of its own branch."""
        for mark in self._under_way(place):
            self.git(place, *_GIVING_UP[mark])
        self.box.done("git", "reset", "-q", "--hard", cwd=self.roots[place])
        self.box.done("git", "clean", "-qfd", cwd=self.roots[place])
        if self.oracle.ask(place, "symbolic-ref", "--short", "HEAD") != [place]:
            self.git(place, "checkout", "-q", "-f", place)
        assert self.oracle.ask(place, "symbolic-ref", "--short", "HEAD") == [place]
