"""Test ``undo --committed`` on real changes: ``python -m tests.bench.real_reverts REPOSITORY…``.

The last ``COMMITS`` (200) commits of each repository's main line are replayed as turns that commit. After each turn,
one of the last ten is undone, and the command that `undo` prints then reverses the undo. The oracle is ``git revert
-n`` in a second, unguarded repository. The given repositories are only read.

Goals: no result differs from Git's, `undo` succeeds for 95 % of Git's clean reverts, and an undo takes at most 1.5
times as long as ``status``.
"""

import os
import random
import shlex
import statistics
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path
from typing import NamedTuple

from tests.bench.measure import Row, report
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.box import PROGRAMS, Box

COMMITS = int(os.environ.get("COMMITS", "200"))
RECENT_TURNS = 10
SAME, DIFFERENT, REFUSED = "same as Git", "different from Git", "refused without a tied name"


class Undone(NamedTuple):
    what: str
    verdict: str
    patch: str
    said: str


class Replay:
    def __init__(self, box, repository):
        self.box = box
        self.counts = Counter()
        self.undone = []
        self.ms = {"undo": [], "status": []}
        listed = self.git(repository, "rev-list", "--first-parent", "--reverse", f"-{COMMITS + 1}", "HEAD")
        start, *self.commits = listed.split()
        objects = self.git(repository, "rev-parse", "--path-format=absolute", "--git-path", "objects")
        self.oracle, self.root = box.init("oracle"), box.init("replay")
        for root in (self.oracle, self.root):
            box.write(".git/objects/info/alternates", objects, cwd=root)
            self.git(root, "reset", "--hard", start)
        box.cwd = self.root
        box.done("synapse-git", "install")
        box.done("synapse-git", "agents", "install", "claude", "--user")
        self.agent = SimulatedAgent.started(box, route=OwnProcess)

    def git(self, directory, *words):
        return self.box.done("git", "-C", str(directory), *words).strip()

    def run(self):
        chance = random.Random(0)
        for count, commit in enumerate(self.commits, 1):
            self.play(commit)
            turn = chance.randint(max(count - RECENT_TURNS + 1, 1), count)
            verdict, patch, said = self.undo(turn, self.revert(self.commits[turn - 1], commit))
            self.counts[verdict] += 1
            what = f"{self.commits[turn - 1][:8]} at {commit[:8]}"
            self.undone.append(Undone(what, verdict, patch, said))
            if verdict != SAME:
                print(f"{what}: {verdict}\n{said}", file=sys.stderr)

    def play(self, commit):
        patch = self.box.home / "patch"
        self.git(self.root, "diff", "--binary", f"--output={patch}", "HEAD", commit)
        self.agent.event("UserPromptSubmit", prompt=commit)
        if patch.stat().st_size:
            self.agent.run_script(f"git update-index --refresh && git apply --index {patch}")
            self.agent.run("git commit -qm turn")
        self.agent.event("Stop")
        self.git(self.root, "diff", "--quiet", "HEAD", commit)

    def revert(self, commit, tip):
        """The tree that Git's revert gives, or None for a conflict."""
        self.git(self.oracle, "reset", "--hard", tip)
        self.git(self.oracle, "clean", "-qfdx")
        reverted = self.box.git("-C", str(self.oracle), "revert", "-n", "-m1", commit)
        assert reverted.code in (0, 1), reverted.err
        return None if reverted.code else self.git(self.oracle, "write-tree")

    def undo(self, turn, expected):
        """Undo ``turn`` and reverse that. Return the verdict, the undo's patch, and its output.

        ``expected`` is the tree that Git's revert gives, or None if Git has a conflict.
        """
        before = self.tree()
        self.timed("status")
        undo = self.timed("undo", self.agent.name, "--turn", str(turn), "--committed")
        result = self.tree()
        self.git(self.root, "diff", "--cached", "--quiet", before)
        if reversal := undo.out.partition("Reverse it: ")[2]:
            assert undo.code == 0, undo.out
            self.box.done(*shlex.split(reversal))
        assert self.tree() == before, undo.out
        said = undo.out + undo.err
        assert undo.code in (0, 1), said
        patch = self.git(self.oracle, "diff", before, result)
        if expected is None:
            return f"conflict in Git, {'refused' if undo.code else 'done'}", patch, said
        if undo.code:
            return "refused for a tied name" if "would be missing" in said else REFUSED, patch, said
        return SAME if result == expected else DIFFERENT, patch, said

    def timed(self, command, *words):
        start = time.perf_counter()
        result = self.box.run(PROGRAMS / "synapse-git", command, *words)
        self.ms[command].append((time.perf_counter() - start) * 1e3)
        return result

    def tree(self):
        """Return the ID of a tree with the replay's current files. The tree is written in the oracle's repository."""
        self.git(self.oracle, "read-tree", self.git(self.root, "rev-parse", "HEAD^{tree}"))
        self.git(self.oracle, f"--work-tree={self.root}", "add", "--all", "--force")
        return self.git(self.oracle, "write-tree")

    def rows(self, name):
        counts = self.counts
        possible = counts[SAME] + counts[DIFFERENT] + counts[REFUSED]
        undo_ms, status_ms = map(statistics.median, self.ms.values())
        return [
            Row(f"{name}: results that differ from Git's", counts[DIFFERENT], possible, 0, "undos"),
            Row(f"{name}: done, of those without conflict or tied name", counts[SAME], possible, 0.95, "undos", True),
            Row(f"{name}: median time; baseline: `status`", undo_ms, status_ms, 1.5),
        ]


def replayed(repository):
    with tempfile.TemporaryDirectory(prefix="bench-") as place, Box(Path(place)) as box:
        replay = Replay(box, repository)
        try:
            replay.run()
        finally:
            replay.agent.exit()
    print(f"{repository.name}: {dict(replay.counts)}", flush=True)
    return replay


def main(repositories):
    rows = []
    for repository in repositories:
        rows += replayed(repository).rows(repository.name)
    print(report(rows))


if __name__ == "__main__":
    main([Path(argument).resolve() for argument in sys.argv[1:]])
