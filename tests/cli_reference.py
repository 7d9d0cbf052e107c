"""``docs/reference/cli.md``, made from the commands themselves. ``python -m tests.cli_reference`` writes it."""

from __future__ import annotations

import inspect
import textwrap
from collections.abc import Iterable, Iterator
from pathlib import Path

import click

from synapse_git.cli.app import HIDDEN, SECTIONS, commands, program
from synapse_git.cli.common.command import EVERYWHERE

PAGE = Path(__file__).resolve().parent.parent / "docs/reference/cli.md"

_HEAD = """# Command line

`synapse-git COMMAND …`, or `git synapse COMMAND …`, which is the same program. `synapse-git help COMMAND` says what
stands here. Without a command it shows the [status](#status).

Results go to standard output, messages to standard error. With `--json` every command prints one JSON document on
standard output, and a refusal is its [problem document](routes.md#refusals).

| exit status | meaning |
|---|---|
| 0 | done |
| 1 | refused, usually with a [reason code](reasons.md) |
| 2 | wrong usage |
| 3 | no hub, or the owner's hub, could be reached |
| 4 | the repository, worktree or path is not usable |
| 70 | a bug; the path of the log was printed |
| 74 | the answer could not be written, to a full disk for example; what was asked for may have been done |

## Everywhere

Before the command or after it:
"""


def render() -> str:
    """The whole page."""
    parts = [_HEAD, _table(EVERYWHERE), ""]
    for heading, names in SECTIONS.items():
        parts += [f"## {heading}", ""]
        for one in _commands(names):
            parts += _described(*one)
    parts += ["## Earlier names", "", "They go on working:", "", "| command | meaning |", "|---|---|"]
    parts += [f"| `{name}` | {_help(command).partition(chr(10))[0]} |" for name, command in _commands(HIDDEN)]
    return "\n".join(parts).rstrip() + "\n"


def _commands(names: Iterable[str]) -> Iterator[tuple[str, click.Command]]:
    # click caches a command's help option, so a context without the settings would take -h from later tests.
    top = click.Context(program, **program.context_settings)
    return ((one.command_path.strip(), one.command) for one in commands(program, top, names))


def _help(command: click.Command) -> str:
    return inspect.cleandoc(command.help or "")


def _described(name: str, command: click.Command) -> Iterator[str]:
    options = [one for one in command.params if isinstance(one, click.Option) and one not in EVERYWHERE]
    arguments = [_typed(one) for one in command.params if isinstance(one, click.Argument)]
    yield f"### `{name}`\n"
    yield f"    synapse-git {' '.join([name, *['[OPTION…]'] * bool(options), *arguments])}\n"
    about, _, examples = _help(command).partition("\b\n")
    yield f"{about.rstrip()}\n"
    if options:
        yield _table(options) + "\n"
    if examples:
        yield f"```sh\n{textwrap.dedent(examples).rstrip()}\n```\n"


def _typed(argument: click.Argument) -> str:
    name = argument.human_readable_name
    return name if argument.metavar or argument.required else f"[{name}]"


def _table(options: Iterable[click.Option]) -> str:
    rows = ["| option | meaning |", "|---|---|"]
    for option in options:
        value = "" if option.is_flag else f" {option.metavar or '|'.join(getattr(option.type, 'choices', ()))}"
        spelled = ", ".join(f"`{name}{value}`".replace("|", "\\|") for name in option.opts)
        rows.append(f"| {spelled} | {option.help} |")
    return "\n".join(rows)


if __name__ == "__main__":
    PAGE.write_text(render())
