"""Claims that last until their merge, in a team in which one machine runs the last release's real code.

Each fetch brings the merge of one claim, whose end shows that the fetch was seen, and only a part of the other claims'
work.
"""

from contextlib import ExitStack

import pytest

from tests.hub.team.hosts import Host, invite, join, origin, start_team
from tests.support.releases import RELEASES, Installation
from tests.support.waiting import settle, until

# A report has room for 512 files.
MANY = [f"many/{number:03}" for number in range(520)]
UNFINISHED = {"large": "many", "unpushed": "src/b.py", "uncommitted": "docs/guide.md"}
FINISHED = {"first": "src/a.py", "second": "src/c.py"}
PATIENCE_S = 90


@pytest.fixture(params=["owner", "holder", "colleague"])
def team(request, box, tmp_path):
    """The three machines by name, of which the parameter names the old one."""
    with ExitStack() as stack:
        hosts = {name: stack.enter_context(Host(tmp_path, name)) for name in ("owner", "holder", "colleague")}
        Installation(tmp_path / "program", RELEASES[-1]).activate(hosts[request.param])
        upstream = origin(box)
        for host in hosts.values():
            host.clone(upstream)
        box.done("git", "clone", "-q", upstream, "forge")
        assert join(hosts["holder"], *start_team(hosts["owner"], "--edits", "warn")).code == 0
        assert join(hosts["colleague"], *invite(hosts["owner"])).code == 0
        yield Team(box, hosts, request.param)


class Team:
    def __init__(self, box, hosts, old):
        self.box = box
        self.owner, self.holder, self.colleague = hosts.values()
        self.new = [host for name, host in hosts.items() if name != old]

    def work(self, script):
        self.holder.done("sh", "-ec", script, agent="ana")

    def reports(self):
        """Return the report of each claim that the owner has not ended, by task."""
        claims = self.owner.synapse("status", "--all", "--json").json()["claims"]
        return {claim["task_id"]: claim.get("report") for claim in claims if not claim.get("merged")}

    def whole(self):
        """Return the tasks whose reports have files, and whether each lists all of the work."""
        return {task: not report["has_further_work"] for task, report in self.reports().items() if report["files"]}

    def squash(self, *paths):
        """Put the pushed version of ``paths`` on main."""
        script = 'git fetch -q && git checkout -q origin/work -- "$@" && git commit -qm squashed && git push -q'
        self.box.done("sh", "-c", script, "sh", *paths, cwd=self.box.cwd / "forge")

    def left_after_fetch(self, host, ended):
        """Fetch on ``host``, wait for the end of the task ``ended``, and return the other tasks."""
        host.done("git", "fetch", "-q")
        until(lambda: ended not in self.reports(), PATIENCE_S)
        # Before a hub asks for a claim, it looks for merges once more.
        assert "SCOPE_CONFLICT" in host.synapse("claim", *UNFINISHED.values(), agent="bob").text
        settle(*self.new)
        return set(self.reports())


def test_a_claim_ends_with_the_merge_of_all_its_work_and_not_before(team):
    team.work("git switch -qc work")
    for task, path in (UNFINISHED | FINISHED).items():
        team.holder.done("synapse-git", "claim", path, "-t", task, "--until-merged", agent="ana")
    for path in (*MANY, "src/b.py", "docs/guide.md", *FINISHED.values()):
        team.holder.write(path, "proposed\n")
    team.work("git add . && git commit -qm proposed && git push -qu origin HEAD")
    team.work("echo further >>src/b.py && git commit -qam further && echo further >>docs/guide.md")
    until(lambda: team.whole() == dict.fromkeys(UNFINISHED, False) | dict.fromkeys(FINISHED, True), PATIENCE_S)

    # Main gets every file that the reports of the unfinished claims list.
    team.squash(*MANY[:-1], "src/b.py", "docs/guide.md", FINISHED["first"])
    assert team.left_after_fetch(team.colleague, "first") == {*UNFINISHED, "second"}
    team.squash(FINISHED["second"])
    assert team.left_after_fetch(team.holder, "second") == {*UNFINISHED}

    team.work("git commit -qam rest && git push -q")
    until(lambda: team.whole() == dict.fromkeys(UNFINISHED, True), PATIENCE_S)
    team.squash(".")
    team.colleague.done("git", "fetch", "-q")
    until(lambda: not team.reports(), PATIENCE_S)
    until(lambda: team.colleague.synapse("claim", "src/b.py", agent="bob").code == 0, PATIENCE_S)
