"""Compare a team member's claims with the locks of Git LFS on a real Gitea.

Three clones of one repository take turns: one with plain Git, one with Git LFS, and one on a member of a team. Gitea
and the team's owner listen on loopback. Each command runs as a process of its own, and is timed by the wall clock.

The variable ROUNDS sets the number of rounds.
"""

import itertools
import os
import shutil
import sys
from collections.abc import Mapping
from contextlib import ExitStack

from synapse_git.client import hub_client
from tests.bench.measure import Action, Row, medians, process
from tests.hub.team.hosts import Host, join, start_team
from tests.support import gitea
from tests.support.box import PROGRAMS, Box
from tests.support.waiting import settle, until

ROUNDS = int(os.environ.get("ROUNDS", "15"))
# How many other files are held during the measurement.
HELD = 100
CLAIM_GOAL = 1.5
LIST_GOAL = 3.0
# What we add to a whole change with plain Git, as a share of what Git LFS adds.
CHANGE_GOAL = 0.5
_FILE = "src/a.py"
_OURS = str(PROGRAMS / "synapse-git")


def rows(box: Box) -> list[Row]:
    """Return no rows if Gitea or Git LFS is not installed."""
    if gitea.MISSING or not shutil.which("git-lfs"):
        print("left out: this needs `gitea` and `git-lfs` on PATH", file=sys.stderr)
        return []
    with ExitStack() as stack:
        forge = stack.enter_context(gitea.started(box.cwd / "gitea"))
        owner, plain, lfs, ours = (
            stack.enter_context(Host(box.cwd, name)) for name in ("owner", "plain", "lfs", "ours")
        )
        held = [f"art/{number}.txt" for number in range(HELD)]
        source = box.init()
        for path in held:
            box.write(path, cwd=source)
        box.done("git", "add", ".", cwd=source)
        box.done("git", "commit", "-qm", "art", cwd=source)
        url = forge.publish(box, source, "art")
        for host in (plain, lfs, ours):
            host.done("git", "clone", "-q", url, ".")
        _lock(lfs, held)
        _claim(owner, ours, url, held)
        return [*_lock_rows(lfs, ours), *_git_rows(plain, lfs, ours), *_whole_change_rows(plain, lfs, ours)]


def _lock(lfs: Host, paths: list[str]) -> None:
    lfs.done("git", "lfs", "install")
    lfs.done("git", "config", "lfs.locksverify", "true")
    for path in paths:
        lfs.done("git", "lfs", "lock", path)


def _claim(owner: Host, member: Host, url: str, paths: list[str]) -> None:
    member.done("synapse-git", "install")
    assert join(member, *start_team(owner, "--edits", "warn", "--remote", url)).code == 0
    member.done("synapse-git", "claim", "-t", "others", *paths, agent="bob")


def _lock_rows(lfs: Host, ours: Host) -> list[Row]:
    def pair(lfs_words: str, our_words: str) -> dict[str, Action]:
        return {
            "lfs": process(["git", "lfs", *lfs_words.split()], lfs.env, lfs.repo),
            "ours": process([_OURS, *our_words.split()], ours.env, ours.repo),
        }

    take, free = pair(f"lock {_FILE}", f"claim {_FILE}"), pair(f"unlock {_FILE}", f"release {_FILE}")
    # A file cannot be locked twice, so each measurement's preparation undoes its previous round.
    freeing = medians(free, ROUNDS, take)
    for action in take.values():
        action()
    taking = medians(take, ROUNDS, free)
    listing = medians(pair("locks", "status --all-hosts"), ROUNDS)
    return [
        _row(f"`claim` beside {HELD} held files; baseline: `git lfs lock`", taking, "lfs", CLAIM_GOAL),
        _row("`status --all-hosts`; baseline: `git lfs locks`", listing, "lfs", LIST_GOAL),
        _row("`release`; baseline: `git lfs unlock`", freeing, "lfs"),
    ]


def _git_rows(*hosts: Host) -> list[Row]:
    """Time a commit and a push of the file, which is locked and claimed."""
    changes = {host.name: _change(host) for host in hosts}
    commits = {host.name: process(["git", "commit", "-qam", "change"], host.env, host.repo) for host in hosts}
    pushes = {
        host.name: process(["git", "push", "-q", "origin", f"HEAD:refs/heads/{host.name}"], host.env, host.repo)
        for host in hosts
    }
    new_commits = {name: _both(changes[name], commits[name]) for name in commits}
    found = []
    for verb, taken in (("commit", medians(commits, ROUNDS, changes)), ("push", medians(pushes, ROUNDS, new_commits))):
        found.append(_row(f"a {verb} of a claimed file; baseline: with Git LFS", taken, "lfs"))
        found.append(_row("the same; baseline: plain Git", taken, "plain"))
    return found


def _whole_change_rows(plain: Host, lfs: Host, ours: Host) -> list[Row]:
    """Time the commit and the push of a lockable file. Git LFS also locks it before, and unlocks it afterwards.

    Each round changes a new file, which nobody holds yet. The files are not stored in Git LFS, so no upload is timed.
    """
    hosts = (plain, lfs, ours)
    for host in hosts:
        _add_pictures(host)
    changes = {host.name: _whole_change(host, uses_locks=host is lfs) for host in hosts}
    # Our hub goes on working after a push, which must not slow down the next measurement.
    taken = medians(changes, ROUNDS, dict.fromkeys(changes, lambda: settle(ours)))
    until(lambda: _claimed(ours) >= set(_pictures(ours)))
    added = {name: seconds - taken["plain"] for name, seconds in taken.items()}
    return [
        _row("a whole change of a lockable file; baseline: lock, commit, push and unlock with Git LFS", taken, "lfs"),
        _row("the same; baseline: commit and push with plain Git", taken, "plain"),
        _row("what we add to plain Git; baseline: what Git LFS adds", added, "lfs", CHANGE_GOAL),
    ]


def _pictures(host: Host) -> list[str]:
    """The lockable files that ``host`` changes: one for each round, and one for the warm-up."""
    return [f"pictures/{host.name}-{number}.png" for number in range(ROUNDS + 1)]


def _add_pictures(host: Host) -> None:
    for path in _pictures(host):
        host.write(path)
    host.done("git", "add", ".")
    host.done("git", "commit", "-qm", "pictures")
    # The attribute comes afterwards, or adding the pictures would claim them.
    host.write(".gitattributes", "*.png lockable\n")
    host.done("git", "add", ".")
    host.done("git", "commit", "-qm", "lockable")
    host.done("git", "push", "-q", "origin", f"HEAD:refs/heads/{host.name}")


def _whole_change(host: Host, *, uses_locks: bool) -> Action:
    pictures = iter(_pictures(host))

    def git(*words: str) -> None:
        process(["git", *words], host.env, host.repo)()

    def change() -> None:
        path = next(pictures)
        if uses_locks:
            git("lfs", "lock", path)
        host.write(path, "painted\n")
        git("commit", "-qam", "paint")
        git("push", "-q", "origin", f"HEAD:refs/heads/{host.name}")
        if uses_locks:
            git("lfs", "unlock", path)

    return change


def _claimed(host: Host) -> set[str]:
    return {*claim["paths"] for claim in hub_client.claims(host.env)}


def _change(host: Host) -> Action:
    numbers = itertools.count()
    return lambda: host.write(_FILE, f"{next(numbers)}\n")


def _both(first: Action, second: Action) -> Action:
    return lambda: (first(), second())


def _row(what: str, taken: Mapping[str, float], baseline: str, goal: float | None = None) -> Row:
    return Row(what, taken["ours"] * 1e3, taken[baseline] * 1e3, goal)
