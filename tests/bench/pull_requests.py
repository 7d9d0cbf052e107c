"""Replay merged pull requests through the rule for the holder's work: ``python -m tests.bench.pull_requests REPO…``.

Each repository must be a mirror with GitHub's ``refs/pull/N/head``, and is only read. The cases are the last 100 pull
requests that were merged into its default branch. The author claims all files of her request. Her report is written at
the last commit that she made herself, so she never fetches what a reviewer or the forge has added.

A colleague then fetches just before the merge, at the merge, and a day later. The merge is also checked against her
claim, and against the claims of the requests that were open beside it. Each surprise is printed with its kind.

Requests that merge a long-lived branch are left out. A mirror keeps only the last version of a branch, so versions from
before a forced push are not replayed.
"""

import os
import re
import sys
import tempfile
from collections import Counter
from pathlib import Path
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from synapse_git.claimed_work import recognition, reporting, tracking
from synapse_git.claimed_work.report import WorkReport
from synapse_git.repo import git
from tests.hub.guard.claims.claimed_clones import Clone
from tests.support.box import Box

REQUESTS = 100
DAY_S = 86_400
COLUMNS = (
    "requests",
    "ends early",
    "ends at the merge",
    "ends a day later",
    "passes as hers",
    "overlapping pairs",
    "passes as another's",
)
_NUMBER = re.compile(r"^Merge pull request #(\d+)|\(#(\d+)\)$")


class Commit(NamedTuple):
    id: str
    written_at: int
    committed_at: int
    committer: str
    subject: str


class Request(NamedTuple):
    """A pull request. ``before`` is the base before the ``merge``, and ``own`` is the last commit of its author."""

    number: str
    before: str
    merge: Commit
    head: str
    own: Commit
    opened_at: int


class Project(Clone):
    """A clone in which refs are moved back in time. ``history`` has the base's first-parent commits, newest first."""

    def __init__(self, box, repository):
        super().__init__(box.cwd / "clone")
        box.done("git", "clone", "-q", "--shared", "--no-checkout", "--single-branch", repository, self.root)
        self.base = self.sh("git branch --show-current").strip()
        self.sh("git remote set-branches --add origin work")
        self.history = self.log(self.base)
        refs = box.done("git", "-C", repository, "for-each-ref", "--format=%(refname) %(objectname)", "refs/pull")
        self.pull_refs = dict(map(str.split, refs.splitlines()))

    def log(self, revisions):
        rows = self.sh(f"git log --first-parent --format='%H%x00%at%x00%ct%x00%cn%x00%s' {revisions}").split("\n")[:-1]
        fields = (row.split("\0") for row in rows)
        return [Commit(commit, int(written), int(committed), *rest) for commit, written, committed, *rest in fields]

    def requests(self):
        found = {}
        for merge, before in zip(self.history, self.history[1:], strict=False):
            named = _NUMBER.search(merge.subject)
            number = named and (named[1] or named[2])
            head = self.pull_refs.get(f"refs/pull/{number}/head")
            commits = self.log(f"{head} ^{before.id}") if head else []
            # A branch into which other requests were merged is long-lived, and is no single author's work.
            is_feature = commits and not any(_NUMBER.search(commit.subject) for commit in commits)
            if is_feature and self.files(before.id, head) and number not in found:
                own = next(commit for commit in commits if commit.committer == commits[-1].committer)
                found[number] = Request(number, before.id, merge, head, own, commits[-1].written_at)
            if len(found) == REQUESTS:
                break
        return [*found.values()]

    def files(self, base, tip):
        return set(self.sh(f"git diff -z --name-only --no-renames {base}...{tip}").split("\0")[:-1])

    def contains(self, tip, commit):
        return self.sh(f"git merge-base --is-ancestor {commit} {tip}", check=False) is not None

    def base_at(self, time):
        return next(commit.id for commit in self.history if commit.committed_at <= time)

    def fetch(self, commit):
        """Make the clone's base look as after a pull at ``commit``."""
        self.sh(f"git update-ref refs/remotes/origin/{self.base} {commit} && git update-ref HEAD {commit}")

    def claim(self, request):
        """Return the claim of the request's author, with the report that her hub writes after her last push."""
        paths = self.files(request.before, request.head) | self.files(request.before, request.own.id)
        seen = self.base_at(min(request.own.committed_at, request.merge.committed_at))
        fork = self.sh(f"git merge-base {request.before} {request.own.id}").strip()
        if not self.contains(request.before, seen):
            seen = request.before
        self.fetch(seen if self.contains(seen, fork) else fork)
        self.sh(f"git update-ref refs/remotes/origin/work {request.own.id} && git branch -q --track work origin/work")
        work, now = tracking.ClaimTracking(branches={"refs/heads/work": ""}), self.branches()
        found = tracking.survey(work, now, paths.intersection)
        report = reporting.write(work, now, found.by_ref, paths.intersection).shortened()
        self.sh("git branch -qD work && git branch -qrD origin/work")
        return Claim(request, paths, report)

    def ends(self, claim, fetched):
        self.fetch(fetched)
        return self.proves(claim.report)

    def refused(self, request, claim):
        """Return the paths for which the server refuses the merge of ``request`` because of ``claim``."""
        report, branches = claim.report, {self.base: request.before}
        if not self.contains(claim.request.head, request.merge.id):
            branches["work"] = claim.request.head
        elif self.contains(claim.request.own.id, request.merge.id):
            # Her branch was rebased later, and its earlier commits are lost. The report's files must do.
            report = replace(report, branches=())
        before = request.before
        update = recognition.Update(before, request.merge.id, before, branches, self.base, {self.base: ""})
        document = {"paths": sorted(claim.paths), "until_merged": True, "report": msgspec.to_builtins(report)}
        return {*found.paths for found in recognition.trespasses(git.offline(str(self.root)), update, [document])}

    def changed_lines(self, base, tip, path):
        patch = self.sh(f"git diff -U0 {base}...{tip} -- '{path}'")
        return re.findall(r"^[-+].*", patch.partition("\n@@")[2], re.MULTILINE)

    def kind_of_miss(self, claim):
        """Explain from Git alone why the merge may differ from the report."""
        request = claim.request
        if self.sh(f"git log -1 --grep='This reverts commit {request.merge.id}' {self.history[0].id}"):
            return "the merge was reverted"
        differing = [
            path
            for path in sorted(self.files(request.before, request.own.id))
            if self.changed_lines(request.before, request.own.id, path)
            != self.changed_lines(request.before, request.merge.id, path)
        ]
        if not differing:
            return "the merge has her lines, but beside other ones, as after a resolved conflict"
        if request.own.id != request.head:
            return f"commits that she never fetched have altered her change of {', '.join(differing)}"
        return f"the merge has altered her change of {', '.join(differing)}"


class Claim(NamedTuple):
    request: Request
    paths: set[str]
    report: WorkReport


def replay(project, claim):
    """Return what happens to ``claim`` around its own merge."""
    request = claim.request
    outcome = {
        "ends at the merge": project.ends(claim, request.merge.id),
        "ends a day later": project.ends(claim, project.base_at(request.merge.committed_at + DAY_S)),
        "passes as hers": not project.refused(request, claim),
    }
    if missed := [name for name, is_met in outcome.items() if not is_met]:
        print(f"#{request.number} misses {missed}: {project.kind_of_miss(claim)}", file=sys.stderr)
    if is_early := project.ends(claim, request.before):
        print(f"#{request.number} ends before its merge", file=sys.stderr)
    return Counter(["requests", *filter(outcome.get, outcome)]) + Counter({"ends early": is_early})


def check_beside(project, request, claims):
    """Check the merge of ``request`` against the ``claims`` of the requests that were merged after it."""
    counts, changed = Counter(), project.files(request.before, request.merge.id)
    for claim in claims:
        other = claim.request
        if other.opened_at > request.merge.committed_at or changed.isdisjoint(claim.paths):
            continue
        counts["overlapping pairs"] += 1
        passed = (changed & claim.paths) - project.refused(request, claim)
        counts["passes as another's"] += bool(passed)
        for path in sorted(passed):
            lines = project.changed_lines(request.before, request.merge.id, path)
            is_same = lines == project.changed_lines(request.before, other.own.id, path)
            kind = "both change the same lines in the same way" if is_same else "the changes differ"
            print(f"#{request.number} passes as #{other.number} in {path}: {kind}", file=sys.stderr)
    return counts


def measure(box, repository):
    os.environ.update(box.env)
    project, counts, later_claims = Project(box, repository), Counter(), []
    for request in project.requests():
        claim = project.claim(request)
        counts += replay(project, claim) + check_beside(project, request, later_claims)
        later_claims.append(claim)
    return counts


def main(repositories):
    print("| repository |", " | ".join(COLUMNS), "|")
    print("|---" * (len(COLUMNS) + 1) + "|")
    for repository in repositories:
        with tempfile.TemporaryDirectory(prefix="bench-") as place, Box(Path(place)) as box:
            counts = measure(box, repository)
        print("|", " | ".join(map(str, [repository, *(counts[name] for name in COLUMNS)])), "|", flush=True)


if __name__ == "__main__":
    main([os.path.abspath(name) for name in sys.argv[1:]])
