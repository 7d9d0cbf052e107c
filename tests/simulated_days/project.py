"""Build a world: the servers with some history, a colleague's clone, and each person's guarded clone."""

import itertools
import json
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from tests.simulated_days import marks
from tests.simulated_days.machine import Machine
from tests.simulated_days.oracle import Oracle
from tests.simulated_days.worlds import World

SUBMODULE = "vendor"
_SOURCES = ("src/cart.py", "src/rates.txt", "src/terms.txt")
_LINES = 8


@dataclass(frozen=True)
class Project:
    """The repositories and machines of one day.

    ``colleague`` has a full clone without the guard. It also does what the forge would, such as merging pull requests.
    """

    world: World
    top: Path
    servers: tuple[Path, ...]
    machines: tuple[Machine, ...]
    colleague: Machine
    oracle: Oracle


@contextmanager
def built(world: World, top: Path, programs: Path) -> Iterator[Project]:
    """Build the project below ``top``, and yield it. The hubs are stopped when the block ends."""
    config = world.attributes.config
    colleague = Machine(top, "cy", programs, config)
    machines = tuple(Machine(top, name, programs, config) for name in world.machines)
    servers = tuple(top / f"{name}.git" for name in sorted({"origin", world.flow.remote}))
    _write_history(world, colleague, top)
    for server in servers:
        _publish(colleague, server)
    with ExitStack() as stack:
        for machine in machines:
            stack.callback(machine.stop_hub)
            _clone(world, machine, top)
        for member in machines[1:]:
            _join(machines[0], member)
        git_dirs = [*servers, *(machine.clone / ".git" for machine in (colleague, *machines))]
        oracle = Oracle(top, git_dirs, colleague.env, _attributes(world))
        stack.callback(oracle.close)
        yield Project(world, top, servers, machines, colleague, oracle)


def _attributes(world: World) -> str:
    return f"*.txt {world.attributes.rule}\n" if world.attributes.rule else ""


def _write_history(world: World, colleague: Machine, top: Path) -> None:
    """Write the initial history.

    Each long-lived branch gets a commit of its own, and main gets another commit after each release branch is made.
    """
    root = colleague.clone
    numbers = itertools.count(1)

    def commit(path: str, lines: int) -> None:
        with open(root / path, "a", newline="") as file:
            file.writelines(marks.line(f"old_{next(numbers):04}") + world.line_end(path) for _ in range(lines))
        colleague.output(f"git add -A && git commit -qm 'Write {path}'")

    (root / "src").mkdir(parents=True)
    (root / ".gitattributes").write_text(_attributes(world))
    (root / ".gitignore").write_text(".env\n")
    (root / ".env.example").write_text("HOST=localhost\nKEY=\n")
    colleague.output("git init -q")
    if world.layout.submodule:
        colleague.output("git init -q library && git -C library commit -q --allow-empty -m Start", top)
        colleague.output(f"git submodule add -q file://{top}/library {SUBMODULE}")
    for path in _SOURCES:
        commit(path, _LINES)
    for base in world.flow.bases[1:]:
        colleague.output(f"git switch -qc {base}")
        commit(_SOURCES[0], 1)
        colleague.output("git switch -q main")
        if base != "develop":
            commit(_SOURCES[1], 1)


def _publish(colleague: Machine, server: Path) -> None:
    colleague.output(f"git init -q --bare --template= {server}")
    colleague.output("git config uploadpack.allowFilter true && git config uploadpack.allowAnySHA1InWant true", server)
    colleague.output(f"git remote add {server.stem} file://{server} && git push -q --all {server.stem}")


def _clone(world: World, machine: Machine, top: Path) -> None:
    machine.output(f"git clone -q --recurse-submodules {world.clone} file://{top}/origin.git {machine.clone}", top)
    remote = world.flow.remote
    if remote != "origin":
        machine.output(f"git remote add -f {remote} file://{top}/{remote}.git && git branch -qu {remote}/main")
    for base in world.flow.bases[1:]:
        machine.output(f"git branch -q {base} {remote}/{base}")
    machine.output("synapse-git install && synapse-git agents install claude --user")


def _join(owner: Machine, member: Machine) -> None:
    options = f"--listen 127.0.0.1:0 --edits warn --name {owner.name} --json"
    team = json.loads(owner.output(f"synapse-git team init acme/app {options}"))
    member.output(f"echo {team['token']} | synapse-git team join {team['url']} --name {member.name}")
