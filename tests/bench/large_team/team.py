"""The phases of the benchmark, which run among a real owner, a real member and many simulated members."""

import asyncio
import itertools
import time
from contextlib import asynccontextmanager, contextmanager
from types import SimpleNamespace

import psutil

from tests.bench.large_team import project
from tests.bench.large_team.member import Member
from tests.bench.measure import hub_processor_s, medians
from tests.hub.team.hosts import invite, join

REPORT_EVERY_S = 30
CLAIMS = 20
PROMPTS = 30
WAVE = 20
PATIENCE_S = 300


class Team:
    """Runs the phases and reports each figure through ``record(name, value)``.

    ``owner``, ``real`` and ``newcomer`` are hosts with real hubs. ``members`` are simulated. ``agent`` works on
    ``real``.
    """

    def __init__(self, owner, real, agent, newcomer, members, record):
        self._owner, self._real, self._newcomer = owner, real, newcomer
        self._agent = agent
        self._members = members
        self._record = record

    async def measure(self, phases):
        async with asyncio.TaskGroup() as group:
            feeds = []
            async with asyncio.timeout(PATIENCE_S):
                for member in self._members:
                    await member.join()
                with self._usage() as used:
                    await self._in_waves(lambda member: feeds.append(group.create_task(member.follow())))
            self._record("sent when all connect for the first time, MB", used.megabytes)
            for phase in phases:
                async with asyncio.timeout(PATIENCE_S):
                    await getattr(self, phase)()
            for feed in feeds:
                feed.cancel()
        for member in self._members:
            member.close()

    # ---- the phases ----

    async def claim(self):
        with self._usage() as used:
            for number in range(CLAIMS):
                before = [member.received for member in self._members]
                await self._members[0].claim(number)
                for member, received in zip(self._members, before, strict=True):
                    while member.received == received:
                        await asyncio.sleep(0.02)
        self._record("the owner's processor time for a claim, ms", used.owner_s / CLAIMS * 1e3)

    async def idle(self):
        for member in self._members:
            # Send one heartbeat before measuring, because the first one after a long silence counts as a change.
            await member.report()
        await self._settle()
        await self._steady("nobody works", Member.report)

    async def busy(self):
        await self._steady(f"each edits every {REPORT_EVERY_S} s", Member.edit)

    async def conflicts(self):
        listed = await asyncio.to_thread(self._real.done, "synapse-git", "conflicts")
        self._record("lines that `conflicts` prints", len(listed.splitlines()))

    async def prompts(self):
        """Time a prompt's hook. Each prompt with an issue names a new one, so no answer is cached."""

        def asking(text, first_number):
            numbers = itertools.count(first_number)
            return lambda: self._agent.event("UserPromptSubmit", prompt=text.format(next(numbers)))

        await asyncio.to_thread(project.add_fetched_branches, self._real, range(7000, 7010 + PROMPTS))
        prompts = {
            "no issue": asking("Fix the {} tests", 10),
            "an issue without a branch": asking("Fix #{}", 9000),
            "the issue of a member's branch": asking("Fix #{}", 10),
            "the issue of a fetched branch": asking("Fix #{}", 7000),
        }
        pauses = dict.fromkeys(prompts, lambda: time.sleep(0.1))
        for name, seconds in (await asyncio.to_thread(medians, prompts, PROMPTS, pauses)).items():
            self._record(f"the hook of a prompt with {name}, ms", seconds * 1e3)

    async def renew(self):
        with self._usage() as used:
            for member in self._members:
                member.renew()
                await asyncio.sleep(0.05)
            await self._settle()
        self._record("sent when all renew their feeds, MB", used.megabytes)

    async def join(self):
        invitation = await asyncio.to_thread(invite, self._owner)
        await asyncio.to_thread(self._newcomer.done, "synapse-git", "hub", "start")
        async with self._longest_wait("at a join"):
            with self._usage() as used:
                joined = await asyncio.to_thread(join, self._newcomer, *invitation)
                assert joined.code == 0, joined.text
                await self._settle()
        self._record("sent to the others for one join, MB", used.megabytes)
        self._record("the owner's memory after that, MB", self._memory_mb())

    async def restart(self):
        await asyncio.to_thread(self._owner.stop_hub)
        await asyncio.to_thread(self._owner.done, "synapse-git", "hub", "start")
        async with self._longest_wait("after the owner's restart"):
            await self._settle()
        self._record("the owner's processor time for that restart, s", hub_processor_s(self._owner))
        self._record("the owner's memory after that restart, MB", self._memory_mb())

    # ---- load and meters ----

    async def _steady(self, what, action):
        """Have each member act once, spread evenly over the time between two reports."""
        with self._usage() as used:
            async with asyncio.TaskGroup() as group:
                began = time.monotonic()
                for count, member in enumerate(self._members, 1):
                    group.create_task(action(member))
                    await asyncio.sleep(began + REPORT_EVERY_S * count / len(self._members) - time.monotonic())
        self._record(f"{what}: the owner, % of a core", 100 * used.owner_s / used.wall_s)
        self._record(f"{what}: an idle member, % of a core", 100 * used.member_s / used.wall_s)
        self._record(f"{what}: sent, kB/s", 1e3 * used.megabytes / used.wall_s)
        await self._settle()

    async def _in_waves(self, action):
        for first in range(0, len(self._members), WAVE):
            wave = self._members[first : first + WAVE]
            for member in wave:
                action(member)
            await _until_settled(wave)
        await self._settle()

    async def _settle(self):
        """Wait until all members have reported, and the owner has forwarded the reports to everybody."""
        await _until_settled(self._members)
        await asyncio.sleep(0.5 + 0.011 * len(self._members))  # a little longer than the owner batches outlines
        received = None
        while received != self._received():
            received = self._received()
            # An owner that sends nothing may just be busy, so wait until it answers a ping.
            await self._members[0].post("/v2/ping", {})
            await asyncio.sleep(0.3)

    @asynccontextmanager
    async def _longest_wait(self, when):
        """Ping the owner repeatedly during the block, and record the slowest answer."""
        waits_s, has_ended = [], asyncio.Event()

        async def probe():
            while not has_ended.is_set():
                began = time.monotonic()
                await self._members[0].post("/v2/ping", {})
                waits_s.append(time.monotonic() - began)
                await asyncio.sleep(0.1)

        async with asyncio.TaskGroup() as group:
            group.create_task(probe())
            yield
            has_ended.set()
        self._record(f"a request's longest wait {when}, s", max(waits_s))

    @contextmanager
    def _usage(self):
        """Yield an object whose attributes, after the block, say how much each counter has grown."""
        used, before = SimpleNamespace(), self._counters()
        yield used
        for name, value in self._counters().items():
            setattr(used, name, value - before[name])

    def _counters(self):
        return {
            "owner_s": hub_processor_s(self._owner),
            "member_s": hub_processor_s(self._real),
            "megabytes": self._received() / 1e6,
            "wall_s": time.monotonic(),
        }

    def _received(self):
        return sum(member.received for member in self._members)

    def _memory_mb(self):
        return psutil.Process(self._owner.hub_pid()).memory_info().rss / 1e6


async def _until_settled(members):
    while not all(member.is_settled for member in members):
        await asyncio.sleep(0.05)
