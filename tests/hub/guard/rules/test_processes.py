"""Tests that an agent may not signal another agent's processes.

The kill commands are only submitted to the hook, and are never run.
"""

import os
import sys
from types import SimpleNamespace

import psutil
import pytest

from tests.hub.guard.commanding import box, way
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess

__all__ = ["box"]

# A server that listens, prints its PID and port, and keeps running after its shell has exited.
SERVER = """
import os, socket, sys, time
listener = socket.create_server(("127.0.0.1", 0))
log = open(sys.argv[1], "w")
if pid := os.fork():
    print(pid, listener.getsockname()[1])
else:
    os.setsid()
    os.closerange(0, 3)
    time.sleep(600)
"""


@pytest.fixture
def two(box, tmp_path):
    """Two agents in processes of their own, each with a server."""
    script = box.write(f"server{os.getpid()}.py", SERVER, cwd=tmp_path)
    sides = []
    for label in ("mine", "theirs"):
        agent = SimulatedAgent.started(box, route=OwnProcess)
        pid, port = agent.run(f"{sys.executable} {script} {tmp_path}/{label}.log").result.out.split()
        (tmp_path / f"{label}.pid").write_text(f"{pid}\n")
        process = psutil.Process(int(pid))
        sides.append(
            SimpleNamespace(
                agent=agent, pid=pid, port=port, process=process, script=script.name, files=tmp_path / label
            )
        )
    yield sides
    for side in sides:
        side.process.kill()
        side.agent.exit()


def test_a_pattern_matching_both_servers_is_denied_and_advises_the_own_pid(two):
    mine, theirs = two
    name = mine.script
    for line in (
        f"pkill -f {name}",
        f"sudo /usr/bin/pkill -9 -f '{name} .*log' || true",
        f"pkill -fi --signal=KILL -u $USER {name.upper()}",
        f"timeout 5 sh -c 'pkill -SIGSTOP --full {name}'",
        f"kill -9 $(pgrep -f {name}) 2>/dev/null",
        f"pgrep -f {name} | xargs -r -n1 kill",
        f'for pid in `pgrep -f {name}`; do kill "$pid"; done',
        f"pgrep -f {name} | while read pid; do kill $pid; done",
        f"ps aux | grep {name} | grep -v grep | awk '{{print $2}}' | xargs kill -9",
        f"kill $(ps -ef | grep '[s]{name[1:]}' | awk '{{print $2}}')",
        f"ps -eo pid,args | awk '/{name}/ {{print $1}}' | xargs kill",
        f"lsof -ti:{mine.port},{theirs.port} | xargs kill",
        f"lsof -t -i:{theirs.port} -i :{mine.port} | xargs kill",
        f"pgrep -af {name} | awk '{{print $1}}' | xargs kill",
        f"pgrep -lf {name} | cut -d' ' -f1 | xargs kill",
        f"killall -q {mine.process.name()}",
        f"kill $(pidof {mine.process.name()})",
        "kill -9 -1",
    ):
        outcome = mine.agent.dry_run(line)
        assert outcome.decision == "deny", line
        assert way(outcome.reason, "To stop only your own") == f"kill {mine.pid}", line
    assert theirs.process.is_running()


def test_only_the_owning_agent_may_kill_a_process(two):
    mine, theirs = two
    for line in (
        f"kill -s TERM {theirs.pid}",
        f"kill -- -{theirs.pid}",
        f"kill $(cat {theirs.files}.pid)",
        f"fuser -k {theirs.port}/tcp",
        f"fuser -k -9 -n tcp {theirs.port}",
        f"fuser -k {theirs.files}.log",
        f"PID=$(lsof -t -i tcp:{theirs.port} -sTCP:LISTEN); kill $PID",
        f"lsof -i :{theirs.port} | grep LISTEN | awk '{{print $2}}' | xargs kill",
        f"lsof -i :{theirs.port} | awk 'NR>1 {{print $2}}' | uniq | xargs kill",
        f"lsof -ti4TCP@localhost:{int(theirs.port) - 1}-{theirs.port} | xargs kill",
        f"lsof -i -nP | grep ':{theirs.port} ' | tr -s ' ' | cut -d' ' -f2 | xargs kill",
        f"lsof -i :{theirs.port} | grep IPv4 | awk '{{print $2}}' | xargs kill",
        f"lsof -i -P | grep localhost:{theirs.port} | awk '{{print $2}}' | xargs kill",
        f"lsof -i -nP | grep 127.0.0.1:{theirs.port} | awk '{{print $2}}' | xargs kill",
        f"lsof -ti:{theirs.port} -sTCP:LISTEN,ESTABLISHED | xargs kill",
        f"lsof -ti:{theirs.port} -sTCP:^ESTABLISHED | xargs kill",
        f"kill $(lsof -t {theirs.files}.log)",
        f"pkill -nf {theirs.script}",
    ):
        assert f"(PID {theirs.pid}) of {theirs.agent.name}" in mine.agent.dry_run(line).refusal, line
        assert theirs.agent.dry_run(line).ok, line


def test_harmless_or_uncertain_kill_commands_are_allowed(two):
    mine, theirs = two
    for line in (
        f"kill -0 {theirs.pid}; kill -s 0 {theirs.pid}; pkill -0 -f {theirs.script}; kill -l {theirs.pid}",
        f"pgrep -f {theirs.script}; fuser {theirs.port}/tcp; echo kill {theirs.pid}",
        f"pkill {theirs.script}; pkill -xf {theirs.script}",
        f"pkill -P $$ -f {theirs.script}; pkill -t pts/99 -f {theirs.script}; pkill -u nobody -f {theirs.script}",
        f"pgrep -f {theirs.script} | grep -vx {theirs.pid} | xargs kill",
        f"echo $$ >{theirs.files}.pid; kill $(cat {theirs.files}.pid)",
        f"kill $(lsof -ti udp:{theirs.port}) $(lsof -ti6:{theirs.port}) $(lsof -ti:{theirs.port} -a -c none)",
        f"lsof -ti:{theirs.port} -sTCP:^LISTEN | xargs kill",
        f"lsof -i :{theirs.port} | grep IPv6 | awk '{{print $2}}' | xargs kill",
        f"docker exec web pkill -f {theirs.script}",
        'kill $! %1 0 999999999; pkill "$name"; pkill "("; pkill; killall; kill -s; kill -1; fuser -k',
    ):
        assert mine.agent.dry_run(line).ok, line
    theirs.agent.end_session()
    assert mine.agent.dry_run(f"pkill -f {theirs.script}").ok


def test_the_agent_its_children_and_the_hub_are_protected_after_a_restart(box, two):
    mine, theirs = two
    agent = psutil.Process(int(theirs.agent.shell("echo $PPID").out))
    theirs.agent.route.start_job(["sleep", "600"], {})
    (child,) = agent.children()
    box.stop_hub()
    box.done("synapse-git", "hub", "start")
    for pid in (agent.pid, child.pid, theirs.pid):
        assert theirs.agent.name in mine.agent.dry_run(f"kill {pid}").refusal
    assert "the hub" in mine.agent.dry_run(f"kill {box.hub_pid()}").refusal
    theirs.agent.in_every_payload = {"agent_id": "subagent"}
    assert theirs.agent.dry_run(f"kill {child.pid} {theirs.pid}").ok
