"""Count false warnings about breaks in real merges: ``python -m tests.bench.breaks.false_alarms REPOSITORY…``.

A warning counts as true only on evidence that is independent of the product. Either the language's checker finds a new
error about the name in Git's merge, or the project's own merge commit fixed the problem. A merge commit fixed it if it
removed every line in the warning, or restored a line with the name that Git's merge lacks.

A conflicted file is checked with the lines of the side that uses the name, and is counted separately.

Goal: at most one merge in 1,000 has an unconfirmed warning.
"""

import os
import re
import sys
from collections import Counter

from synapse_git.languages import parsers
from tests.bench.breaks import checkers, replay

MAX_MERGES = int(os.environ.get("MERGES", "1000"))
COLUMNS = (
    "merges",
    "both change code",
    "warned of",
    "by the checker",
    "by the merge commit",
    "in a conflict",
    "false alarms",
)
CONFLICT = re.compile(rb"^<{7} .*?\n(.*?)^={7}\r?\n(.*?)^>{7} .*?\n", re.MULTILINE | re.DOTALL)


def resolved(project, merged, path, *, takes_second):
    """Return the merged tree with each conflict in ``path`` resolved in favour of one side."""
    project.check_out(merged)
    content = CONFLICT.sub(rb"\2" if takes_second else rb"\1", project.read(merged, path))
    (project.box.cwd / path).write_bytes(content)
    project.git("add", "-u")
    return project.git("write-tree")


def verdict(project, merge, first, second, found):
    """Return the column for the warning ``found``: the evidence that confirms it, or "false alarms"."""
    user = second if found.is_ours else first
    merged, conflicting = project.merge(first, second)
    place = project.follow(user, merged, found.path)
    if place not in conflicting and checkers.confirms(project, user, merged, found.path, found.name):
        return "by the checker"
    lines = project.read(user, found.path).split(b"\n")
    by_git, by_project = (project.read(tree, found.path).split(b"\n") for tree in (merged, merge))
    warned = [lines[number - 1] for number, _ in found.lines]
    if warned and all(by_project.count(line) < by_git.count(line) for line in warned):
        return "by the merge commit"
    by_git, by_project = (set(project.read(tree, found.other).split(b"\n")) for tree in (merged, merge))
    restored = (by_project - by_git) & set(project.read(user, found.other).split(b"\n"))
    if any(re.search(rb"\b%s\b" % re.escape(found.name.encode()), line) for line in restored):
        return "by the merge commit"
    if place in conflicting and project.read(merged, place):
        tree = resolved(project, merged, place, takes_second=found.is_ours)
        if checkers.confirms(project, user, tree, found.path, found.name):
            return "in a conflict"
    return "false alarms"


def count(project):
    counts = Counter()
    listed = project.git("log", "--merges", "--max-parents=2", f"-{MAX_MERGES}", "--format=%H %P", project.head)
    for merge, first, second in map(str.split, listed.splitlines()):
        counts["merges"] += 1
        bases = project.git("merge-base", "--all", first, second).split()
        if len(bases) != 1 or bases[0] in (first, second):
            continue
        counts["both change code"] += all(
            any(map(parsers.family, project.changed(bases[0], tip))) for tip in (first, second)
        )
        verdicts = set()
        for found in project.breaks(bases[0], first, second):
            verdicts.add(said := verdict(project, merge, first, second, found))
            print(f"{merge:.10} {said}: {found}", file=sys.stderr, flush=True)
        if verdicts:  # a merge counts by its worst warning
            counts.update(["warned of", max(verdicts, key=COLUMNS.index)])
    return counts


def main(repositories):
    print("| repository |", " | ".join(COLUMNS), "|")
    print("|---" * (len(COLUMNS) + 1) + "|")
    for repository in repositories:
        with replay.of(repository) as project:
            counts = count(project)
        print(f"| {repository} |", " | ".join(str(counts[name]) for name in COLUMNS), "|", flush=True)


if __name__ == "__main__":
    main([os.path.abspath(name) for name in sys.argv[1:]])
