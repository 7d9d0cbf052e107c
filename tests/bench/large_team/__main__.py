"""Measure what a large team costs its owner and one real member. The other members are simulated.

Each member has three branches of eight changed files, and one claim. All connections are on the loopback interface.

The default is the largest team that we support. With 500 members, the owner's restart delays requests beyond the 1.5 s
after which the owner counts as away.
"""

import argparse
import resource
import tempfile
from functools import partial
from pathlib import Path

import uvloop

from tests.bench.comparison import Table, programs
from tests.bench.large_team import project
from tests.bench.large_team.member import Member
from tests.bench.large_team.team import Team
from tests.bench.wire import Enrolment
from tests.hub.team.hosts import Host, join, start_team
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import Box

PHASES = ("claim", "idle", "busy", "renew", "conflicts", "prompts", "join", "restart")


def measure(root, installation, options, record):
    with Box(root) as box, Host(root, "server") as owner, Host(root, "real") as real, Host(root, "new") as newcomer:
        if installation:
            for host in (owner, real, newcomer):
                installation.activate(host)
        origin, commits = project.make_origin(box)
        real.clone(origin)
        project.add_worktrees(real)
        joined = join(real, *start_team(owner, "--edits", "warn", "--remote", origin))
        assert joined.code == 0, joined.text
        real.done("synapse-git", "agents", "install", "claude", "--user")
        agent = SimulatedAgent.started(real, route=InstalledHooks)

        numbers = range(options.members - 1)
        enrolment = Enrolment(owner, len(numbers))
        version = owner.synapse("hub", "status", "--json").json()["version"]
        members = [Member(number, enrolment, commits, version) for number in numbers]
        uvloop.run(Team(owner, real, agent, newcomer, members, record).measure(options.phases))


def main():
    parser = argparse.ArgumentParser("python -m tests.bench.large_team", description=__doc__)
    parser.add_argument("--members", type=int, default=200)
    parser.add_argument("--against", metavar="COMMIT", help="measure this earlier release first")
    parser.add_argument("--phases", nargs="+", choices=PHASES, default=PHASES)
    options = parser.parse_args()
    if options.members < 2:
        parser.error("--members must be at least 2")
    open_files, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(open_files, 4 * options.members), most))
    table = Table()
    with tempfile.TemporaryDirectory(prefix="bench-") as root:
        for name, installation in programs(Path(root), options.against).items():
            measure(Path(tempfile.mkdtemp(dir=root)), installation, options, partial(table.add, name))
    print(table.markdown())


if __name__ == "__main__":
    main()
