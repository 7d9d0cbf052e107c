"""Compare a commit on a team's member with the last release's.

Each release has an owner and a member of its own, and the commits alternate. A colleague holds another file.
"""

import itertools
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.bench.measure import Action, Row, medians, process
from tests.hub.team.hosts import Host, join, origin, start_team
from tests.support.box import Box
from tests.support.releases import RELEASES, Installation

ROUNDS = 60


@contextmanager
def _member(place: Path, upstream: Path, program: Installation) -> Iterator[Host]:
    with Host(place, "a") as owner, Host(place, "b") as member:
        for host in (owner, member):
            program.activate(host)
            host.clone(upstream)
        joined = join(member, *start_team(owner, "--edits", "warn"))
        assert joined.code == 0, joined.text
        owner.done("synapse-git", "claim", "src/a.py", agent="ana")
        member.done("synapse-git", "claim", "claimed.py", agent="ben")
        yield member


def _change(member: Host, path: str) -> Action:
    numbers = itertools.count()

    def change() -> None:
        member.write(path, f"{next(numbers)}\n")
        member.done("git", "add", path)

    return change


def rows(box: Box) -> list[Row]:
    old_program, new_program = (Installation(box.home / name, RELEASES[-1]) for name in ("old", "new"))
    new_program.upgrade()
    upstream, measured = origin(box), []
    with _member(box.cwd / "o", upstream, old_program) as old, _member(box.cwd / "n", upstream, new_program) as new:
        members = {"old": old, "new": new}
        commit = ["git", "commit", "-qm", "change"]
        commits = {
            name: process(commit, host.env | {"SYNAPSE_AGENT": "ben"}, host.repo) for name, host in members.items()
        }
        for what, path in (("a claimed file", "claimed.py"), ("an unclaimed file", "free.py")):
            seconds = medians(commits, ROUNDS, {name: _change(host, path) for name, host in members.items()})
            title = f"a member's commit of {what}; baseline: the last release"
            measured.append(Row(title, seconds["new"] * 1e3, seconds["old"] * 1e3, 1.0))
    return measured
