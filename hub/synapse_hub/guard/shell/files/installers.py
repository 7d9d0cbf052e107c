"""Commands that install a project's dependencies. They write manifests, lock files and ignored files, and no source."""

from __future__ import annotations

from synapse_hub.guard.shell.model.command import Command
from synapse_hub.guard.shell.model.options import arguments

_NODE = "install i ci add remove rm uninstall un update up upgrade dedupe prune"
_PIP = "install uninstall"
# The subcommands of each program. A plus joins two words.
_VERBS = {
    **dict.fromkeys(("npm", "pnpm", "yarn", "bun"), _NODE),
    **dict.fromkeys(("pip", "pip3"), _PIP),
    **dict.fromkeys(("poetry", "pdm", "pipenv", "pixi"), "install add remove uninstall lock sync update"),
    **dict.fromkeys(("conda", "mamba", "micromamba"), "install remove update"),
    "uv": "sync add remove lock venv pip+install pip+uninstall pip+sync",
    "cargo": "add remove fetch update",
    "go": "get mod+download mod+tidy",
    "bundle": "install add remove update lock",
    "composer": "install require remove update",
    **dict.fromkeys(("apt", "apt-get", "brew", "gem"), "install"),
    "dotnet": "restore add+package remove+package",
    "mix": "deps.get deps.update",
    **dict.fromkeys(("flutter", "dart"), "pub+get pub+add pub+remove pub+upgrade"),
}
_VALUED = "C F w prefix filter workspace cwd dir directory project"


def is_install(command: Command) -> bool:
    program, words = command.program, command.words[1:]
    if program.startswith("python") and words[:2] == ["-m", "pip"]:
        program, words = "pip", words[2:]
    if program.startswith("python") and words[:2] == ["-m", "venv"]:
        return True
    if program not in _VERBS:
        return False
    operands = [word or "?" for word in arguments(words, _VALUED, leading=True).operands[:2]]
    if not operands:
        return program in ("yarn", "bundle")
    return not {operands[0], "+".join(operands)}.isdisjoint(_VERBS[program].split())
