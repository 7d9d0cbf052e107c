"""Recognise commands that install a project's dependencies, such as ``npm install``.

Such commands write manifests, lock files and ignored files, but no source code.
"""

from synapse_git.base import package_managers
from synapse_hub.shell.model.command import ShellCommand
from synapse_hub.shell.model.options import arguments

_OPTIONS_WITH_VALUE = "C F w prefix filter workspace cwd dir directory project"


def is_install(command: ShellCommand) -> bool:
    program, words = command.program, command.words[1:]
    if program.startswith("python") and words[:2] == ["-m", "pip"]:
        program, words = "pip", words[2:]
    if program.startswith("python") and words[:2] == ["-m", "venv"]:
        return True
    manager = package_managers.of_program(program)
    if manager is None:
        return False
    operands = [word or "?" for word in arguments(words, _OPTIONS_WITH_VALUE, leading=True).operands[:2]]
    if not operands:
        # Without a subcommand, these two programs install the dependencies.
        return program in ("yarn", "bundle")
    # `manager.verbs` joins a two-word subcommand with a plus, as in `mod+tidy`.
    return not {operands[0], "+".join(operands)}.isdisjoint(manager.verbs.split())
