"""Measure the processor time of a Git server's hook for a large push to the main branch of a busy team.

Each claim has one file, and each branch has the work of five claims. Main has since changed another line of each of
those files, so no object id in a push equals a reported one, and the hook must compare the changes.
"""

import asyncio
import json
import resource
from collections.abc import Mapping
from itertools import batched
from pathlib import Path

import msgspec

from synapse_git.claimed_work import file_changes
from synapse_git.claimed_work.report import ReportedBranch, ReportedFile, WorkReport
from synapse_git.repo import git
from synapse_hub.peers.peer_client import JSON
from tests.bench.measure import Action, Row, hub_processor_s, medians
from tests.hub.team import git_server
from tests.hub.team.hosts import NAMESPACE, Host, join, start_team
from tests.hub.team.posing import client_of
from tests.support.box import Box

COMMITS, CLAIMS, BRANCHES = 3000, 1000, 200
ROUNDS = 5
GOAL_MS = 2000
CLAIMED = [f"src/{number // 50}/{number}.py" for number in range(CLAIMS)]
WORK = {f"work-{number}": paths for number, paths in enumerate(batched(CLAIMED, CLAIMS // BRANCHES, strict=True))}


def _text(path: str, changed: Mapping[int, str]) -> str:
    return "".join(f"{changed.get(line, 'line')} {line} of {path}\n" for line in range(100))


def _commit(ref: str, files: Mapping[str, str], parent: str = "") -> str:
    """Return one commit for `git fast-import`."""
    head = f"commit {ref}\ncommitter A <a@example.invalid> 1700000000 +0000\ndata 0\n"
    contents = (f"M 100644 inline {path}\ndata {len(text)}\n{text}\n" for path, text in files.items())
    return head + (f"from {parent}\n" if parent else "") + "".join(contents)


def _fill(box: Box, repository: Path) -> None:
    """Make the branches, and the pushes `refs/push/holders` and `refs/push/others`, which change all claimed files."""
    main = "refs/heads/main"
    stream = [_commit(main, {path: _text(path, {}) for path in CLAIMED})]
    for branch, paths in WORK.items():
        stream.append(_commit(f"refs/heads/{branch}", {path: _text(path, {50: "holders"}) for path in paths}, main))
    stream.append(_commit(main, {path: _text(path, {1: "earlier"}) for path in CLAIMED}))
    for whose in ("holders", "others"):
        steps = [{path: _text(path, {1: "earlier", 50: whose})} for path in CLAIMED]
        steps += [{f"free/{number // 50}/{number}.py": f"{number}\n"} for number in range(COMMITS - CLAIMS)]
        stream += [_commit(f"refs/push/{whose}", files, "" if index else main) for index, files in enumerate(steps)]
    box.done("git", "init", "-q", "--bare", repository)
    box.done("git", "fast-import", "--quiet", stdin="".join(stream).encode(), cwd=repository)


def _reports(repository: Path) -> dict[str, WorkReport]:
    """Return the report of each claimed file."""
    access = git.offline(str(repository))
    base, *commits = git.output(access, "rev-parse", "main~", *WORK).split()
    changes = file_changes.in_spans(access, [(base, commit) for commit in commits])
    digests = file_changes.digests(access, [*of_span.values() for of_span in changes.values()])
    reports = {}
    for branch, commit in zip(WORK, commits, strict=True):
        for path, change in changes[base, commit].items():
            files, branches = (ReportedFile(*change.after, digests[change]),), (ReportedBranch(branch, commit),)
            reports[path] = WorkReport(base="main", base_commit=base, files=files, branches=branches)
    return reports


async def _claim(member: Host, reports: Mapping[str, WorkReport]) -> None:
    client = client_of(member.state, "server")

    async def post(route: str, body: dict[str, object]) -> dict[str, object]:
        headers = JSON | {"synapse-principal": str(body["agent"]), "connection": "close"}
        reply = await client.ask("POST", route, headers, json.dumps(body).encode(), deadline_s=60)
        assert not reply.reason, reply.document
        return reply.document

    for number, (path, report) in enumerate(reports.items()):
        task = {"agent": f"agent-{number // 5}", "namespace": NAMESPACE, "task_id": f"task-{number}"}
        granted = await post("/v2/claim", task | {"paths": [path], "until_merged": True, "ttl_s": 3600})
        await post("/v2/team/work", task | {"epoch": granted["epoch"], "report": msgspec.to_builtins(report)})


def _push(server: Host, repository: Path, whose: str, branch: str, status: int) -> Action:
    old, new = server.done("git", "rev-parse", branch, f"refs/push/{whose}", cwd=repository).split()

    def run() -> None:
        line = f"{old} {new} refs/heads/{branch}\n".encode()
        ended = server.run(repository / "hooks/pre-receive", cwd=repository, env={"GIT_DIR": "."}, stdin=line)
        assert ended.code == status, ended.text

    return run


def rows(box: Box) -> list[Row]:
    repository = box.cwd / "api.git"
    _fill(box, repository)
    with Host(box.cwd, "server") as server, Host(box.cwd, "laptop") as member:
        assert join(member, *start_team(server)).code == 0
        member.stop_hub()
        asyncio.run(_claim(member, _reports(repository)))
        git_server.install_hook(server, repository)

        def processor_s() -> float:
            children = resource.getrusage(resource.RUSAGE_CHILDREN)
            return children.ru_utime + children.ru_stime + hub_processor_s(server)

        pushes = {
            "the holders' work to main": _push(server, repository, "holders", "main", 0),
            "others' changes of all claimed files to main": _push(server, repository, "others", "main", 1),
            "the same to a short-lived branch": _push(server, repository, "others", "work-0", 0),
        }
        seconds = medians(pushes, ROUNDS, clock=processor_s)
    title = f"the server's hook and hub, processor time for {COMMITS:,} commits"
    return [Row(f"{title}: {what}; baseline: the limit", seconds[what] * 1e3, GOAL_MS, 1.0) for what in pushes]
