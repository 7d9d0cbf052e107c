"""Measure how well outlines predict conflicts: ``python -m tests.bench.real_merges REPOSITORY…``.

The two parents of each real merge stand for two machines, and each sees only the other's outline. Git's merge is the
oracle. Where possible, every second merge gives the machines different bases: the older half of the first parent's
commits counts as main, which only that machine has. A file that conflicts with that main is not counted. The
repositories are only read.

Goals: 98 % of the conflicting files are found, with at most 2 % false alarms.
"""

import os
import sys
import tempfile
from collections import Counter
from contextlib import closing
from pathlib import Path

import msgspec

from synapse_git.merging.outlines import outlining
from synapse_git.merging.outlines.sides import SideState
from synapse_git.merging.outlines.survey import Survey
from synapse_git.protocol import outline
from synapse_git.protocol.conflict import Party
from synapse_git.repo import checkout
from tests.support.box import Box

MAX_MERGES = int(os.environ.get("MERGES", "600"))


class Replay:
    def __init__(self, box, repository):
        self.box = box
        box.cwd = box.init("replay")
        objects = box.done("git", "-C", repository, "rev-parse", "--path-format=absolute", "--git-path", "objects")
        box.write(".git/objects/info/alternates", objects)
        self.git("checkout", "-q", "--detach")
        os.environ.update(box.env)
        self.here = checkout.find(str(box.cwd), box.env)
        self.counts = {"same base": Counter(), "different bases": Counter()}

    def git(self, *words):
        return self.box.git(*words).out.strip()

    def changed(self, old, new):
        return set(self.git("diff", "--name-only", "--no-renames", "-z", old, new).split("\0")) - {""}

    def conflicting(self, ours, theirs):
        printed = self.git("merge-tree", "--write-tree", "--name-only", "--no-messages", "-z", ours, theirs)
        return set(printed.split("\0")[1:]) - {""}

    def survey(self, main, machines=()):
        self.git("update-ref", "refs/heads/main", main)
        survey = Survey(self.here)
        survey.refresh(self.here, machines)
        return closing(survey)

    def predicted(self, ours, our_main, theirs, their_main):
        """Return the files that are predicted to conflict, and those that are only reported as "also changes"."""
        with self.survey(their_main) as survey:
            sent = outlining.of(survey, _source(theirs))
        received = (outline.decode(msgspec.Raw(msgspec.json.encode(sent))),) if sent else ()
        with self.survey(our_main, [outline.Machine("peer", "team", 0.0, received)]) as survey:
            conflicts = [found for found in survey.conflicts(_source(ours)) if found.theirs.kind == "outline"]
        clashes = [clash for found in conflicts for clash in found.files if clash.kind != "numbered"]
        unknown = {clash.path for clash in clashes if clash.kind == "unknown"}
        return {clash.path for clash in clashes} - unknown, unknown

    def merge(self, first, second):
        bases = self.git("merge-base", "--all", first, second).split()
        if len(bases) != 1 or not self.changed(bases[0], first) & self.changed(bases[0], second):
            return
        base = main = bases[0]
        if self.counts["different bases"]["merges"] < self.counts["same base"]["merges"]:
            between = self.git("rev-list", "--first-parent", "--ancestry-path", f"{base}..{first}").split()[1:]
            main = between[len(between) // 2] if between else base
        with_main = self.conflicting(main, second)
        both = (self.changed(main, first) & self.changed(base, second)) - with_main
        if not both:
            return
        real = self.conflicting(first, second) - with_main
        counts = self.counts["same base" if main == base else "different bases"]
        counts["merges"] += 1
        sides = (first, main, second, base) if counts["merges"] % 2 else (second, base, first, main)
        told, unknown = (paths - with_main for paths in self.predicted(*sides))
        counts.update(
            both=len(both), real=len(real), found=len(real & told), false=len(told - real), unknown=len(unknown)
        )
        if real != told:
            print(
                f"{first:.10} {second:.10} on {main:.10}: missed {sorted(real - told)}, false {sorted(told - real)}",
                file=sys.stderr,
            )


def _source(commit):
    return SideState(Party("branch", commit[:16], commit[:8]), "refs/heads/side", commit)


def main(repositories):
    print(
        "| repository | bases | merges | files that both change | conflicting | found | false alarms | not compared |"
    )
    print("|---|---|---|---|---|---|---|---|")
    for repository in repositories:
        with tempfile.TemporaryDirectory(prefix="bench-") as place, Box(Path(place)) as box:
            replay = Replay(box, repository)
            listed = replay.git("-C", repository, "log", "--merges", "--max-parents=2", f"-{MAX_MERGES}", "--format=%P")
            for parents in listed.splitlines():
                replay.merge(*parents.split())
        for bases, counts in replay.counts.items():
            figures = [counts[name] for name in ("merges", "both", "real", "found", "false", "unknown")]
            print("|", " | ".join(map(str, [repository, bases, *figures])), "|", flush=True)


if __name__ == "__main__":
    main([os.path.abspath(name) for name in sys.argv[1:]])
