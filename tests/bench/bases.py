"""Measure how often a branch's base is identified correctly: ``python -m tests.bench.bases REPOSITORY…``.

Each pull request that was merged by a merge commit since 2018 is a case. The right answer is the long-lived branch that
has the merge in its first-parent history. The product sees only the pull request's last commit, as it does for a
fetched branch, so no reflog helps. An unclear base counts as wrong. The repositories are only read.

The goals are 99.5 % right overall, and 100 % for the pull requests that went into main.
"""

import os
import sys
import tempfile
from collections import Counter
from pathlib import Path

from synapse_git.repo import bases
from tests.support.box import Box


def measure(box, repository):
    box.done("git", "clone", "-q", "--shared", "--no-checkout", repository, "clone")
    box.cwd /= "clone"
    os.environ.update(box.env)
    known = bases.read(str(box.cwd / ".git"))
    lines = known.mainlines.by_name.values()
    merged_on = {}
    for line in lines:
        for commit in box.done("git", "rev-list", "--first-parent", line.published.commit).split():
            merged_on.setdefault(commit, line)
    filters = ("--merges", "--since=2018-01-01", "--grep=^Merge pull request", "--grep=(#[0-9]*)$")
    listed = box.done("git", "rev-list", "--parents", *filters, *(line.published.commit for line in lines))
    cases = []
    for row in listed.splitlines():
        merge, _, head, *_ = row.split()
        # Skip merges of one long-lived branch into another, since they are not pull requests for a feature.
        if merge in merged_on and head not in merged_on:
            cases.append((head, merged_on[merge]))
    known.preload([("", head) for head, _ in cases])
    counts = Counter(lines=len(lines))
    for head, line in cases:
        kind = "main" if line.is_main else "other"
        counts[kind] += 1
        base = known.of("", head)
        counts[f"{kind} right"] += base.lines == (line,)
        counts["unclear"] += not base.is_clear
    return counts


def main(repositories):
    print("| repository | long-lived branches | into main | right | into another | right | unclear |")
    print("|---|---|---|---|---|---|---|")
    total = Counter()
    for repository in repositories:
        with tempfile.TemporaryDirectory(prefix="bench-") as place, Box(Path(place)) as box:
            counts = measure(box, repository)
        total += counts
        figures = [counts[name] for name in ("lines", "main", "main right", "other", "other right", "unclear")]
        print("|", " | ".join(map(str, [repository, *figures])), "|", flush=True)
    right, cases = total["main right"] + total["other right"], total["main"] + total["other"]
    print(f"\n{right} of {cases} are right: {right / max(cases, 1):.2%}")


if __name__ == "__main__":
    main([os.path.abspath(name) for name in sys.argv[1:]])
