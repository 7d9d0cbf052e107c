"""`port` gives each worktree ports of its own."""

import json
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from synapse_git.isolation.prepare import ports, servers
from tests.isolation.checkouts import add_worktree
from tests.support.box import PROGRAMS
from tests.support.permissions import CONFINED, needs_modes


def port(box, root, *name):
    return int(box.done("synapse-git", "port", *name, cwd=root))


def test_a_port_stays_with_its_worktree_and_name(box):
    root = box.init()
    there = add_worktree(box, root)
    first = port(box, there)
    assert len({first, port(box, there, "db"), port(box, root), port(box, box.init("other"))}) == 4
    box.done("git", "worktree", "move", there, "../moved", cwd=root)
    with socket.create_server(("127.0.0.1", first)):
        assert box.synapse("port", "--json", cwd=root / "../moved/src").json() == {"port": first, "name": None}


def test_a_port_in_use_is_skipped_and_a_removed_worktrees_port_is_reused(box, monkeypatch):
    root = box.init()
    there = add_worktree(box, root)
    with socket.create_server(("127.0.0.1", 0)) as server:
        only = server.getsockname()[1]
        monkeypatch.setattr(ports, "RANGE", range(only, only + 1))
        assert "is free" in box.synapse("port", cwd=there).err
    assert port(box, there) == only and box.synapse("port", cwd=root).code == 4
    box.done("rm", "-r", there)
    assert port(box, root) == only


def test_callers_at_the_same_moment_get_different_ports(box, monkeypatch):
    git_dir = f"{box.init()}/.git"
    monkeypatch.setattr(ports, "RANGE", range(24_000, 24_020))
    with ThreadPoolExecutor(8) as pool:
        given = [*pool.map(lambda number: ports.port_of(git_dir, str(number), box.env), range(8))]
    assert len({*given}) == 8 and given == [ports.port_of(git_dir, str(number), box.env) for number in range(8)]


@needs_modes
def test_in_a_sandbox_a_known_port_is_readable_and_a_new_one_fails_with_advice(box):
    box.cwd = box.init()
    given = port(box, box.cwd)
    (box.state / "ports").chmod(0o500)
    known, new = (box.run(*CONFINED, PROGRAMS / "synapse-git", "port", *name) for name in ([], ["db"]))
    (box.state / "ports").chmod(0o700)
    assert known.out == f"{given}\n" and new.code == 4 and "sandbox.excludedCommands" in new.err


@pytest.mark.parametrize(
    ("path", "content", "is_server"),
    [
        ("package.json", "\ufeff" + json.dumps({"scripts": {"web": "next dev"}}), True),
        ("apps/api/package.json", json.dumps({"scripts": {"start": "node index.js"}}), True),
        ("package.json", json.dumps({"scripts": {"dev": "tsc -w", "build": "vite build", "test": "vitest"}}), False),
        ("package.json", json.dumps({"scripts": [], "devDependencies": {"vite": "7"}}), False),
        ("Makefile", "run:\n\tuvicorn shop:app\n", True),
        ("pyproject.toml", 'requires-python = ">=3.11"\ndependencies = ["uvicorn >= 0.30", "vite"]\n', False),
        ("manage.py", "", True),
    ],
)
def test_projects_that_start_a_server_are_detected(box, path, content, is_server):
    root = box.cwd = box.init()
    box.write(path, content)
    box.done("git", "add", ".")
    assert servers.has_server(str(root)) == is_server
