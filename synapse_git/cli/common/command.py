"""What commands have in common: options that each takes, types of values, and how they run other programs."""

from __future__ import annotations

import subprocess
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import click

from synapse_git.base import durations
from synapse_git.base.errors import CheckoutError, Refused, SynapseError, UsageError
from synapse_git.cli.common import output, path_display, typos
from synapse_git.client import hub_client
from synapse_git.landing.destinations import killed_landings


def text(given: str) -> str:
    """Any text but an empty one, which a script's unset variable would give. Raises: BadParameter."""
    if any("\ud800" <= character <= "\udfff" for character in given):
        raise click.BadParameter("this is not UTF-8 text")
    return path(given)


def path(given: str) -> str:
    """The name of a file, of whatever bytes. Raises: BadParameter."""
    if not given:
        raise click.BadParameter("the value is empty")
    return given


def duration(given: str, *, may_be_zero: bool = False) -> float:
    """Seconds, as `durations.parse` reads them. Raises: BadParameter."""
    try:
        return durations.parse(given, may_be_zero=may_be_zero)
    except ValueError as error:
        raise click.BadParameter(str(error)) from None


def wait_time(given: str) -> float:
    """The seconds of ``--wait``, which may be 0. Raises: BadParameter."""
    return duration(given, may_be_zero=True)


def either(argument: str | None, option: str | None, what: str) -> str:
    """Return a value that may be given as an argument or as an option; '' for neither. Raises: UsageError."""
    if argument and option and argument != option:
        raise UsageError(f"name only one {what}, not {argument!r} and {option!r}")
    return argument or option or ""


def complete_files(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[Any]:  # noqa: ARG001 - click's
    """Have the shell complete names of files."""
    from click.shell_completion import CompletionItem

    return [CompletionItem(incomplete, type="file")]


def complete_tasks(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[Any]:  # noqa: ARG001 - click's
    """Complete the tasks that somebody works on now. Starts no hub."""
    try:
        answer = hub_client.ask_running(ctx.find_root().obj.env, "/v2/claims", 1.0)
    except SynapseError:
        return []
    found = answer.document["claims"] if answer else ()
    return [one["task_id"] for one in found if one["task_id"].startswith(incomplete)]


def _remember(ctx: click.Context, param: click.Parameter, value: Any) -> None:
    """Keep what was given in the `Context`; what stands nearer to the command is read later and counts."""
    if value and param.name:
        setattr(ctx.find_root().obj, param.name, value)


_TYPO_SIMILARITY = 0.65

EVERYWHERE = tuple(
    click.Option(names, help=told, expose_value=False, is_eager=True, callback=_remember, **settings)
    for names, told, settings in (
        (["--json"], "Print one JSON document instead of text.", {"is_flag": True}),
        (["--agent", "agent_option"], "Act under this name.", {"metavar": "NAME", "type": text}),
        (["-C", "directory_option"], "Run as if started in DIR.", {"metavar": "DIR", "type": path}),
    )
)
"""Options that may stand before a command or after it."""


class CliCommand(click.Command):
    """A function whose docstring is its help. It is given the `Context` first, and returns its exit status or None.

    It takes `EVERYWHERE` besides its own options.
    """

    def __init__(self, name: str | None, callback: Callable[..., int | None], **settings: Any) -> None:
        super().__init__(name, callback=click.pass_obj(callback), **settings)
        self.params += EVERYWHERE

    def invoke(self, ctx: click.Context) -> Any:
        with suppress(CheckoutError):  # a command that needs the directory says so itself
            if warning := killed_landings.resolve_around(ctx.obj.directory, ctx.obj.env):
                output.message(f"warning: {warning}")
        try:
            return super().invoke(ctx)
        except Refused as refusal:
            if not ctx.obj.json:
                refusal.problem = path_display.for_reader(ctx.obj, refusal.problem)
            raise

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        try:
            return super().parse_args(ctx, args)
        except click.UsageError as wrong:
            wrong.ctx = wrong.ctx or ctx  # whose help is meant, which click's parser does not always say
            if isinstance(wrong, click.NoSuchOption) and wrong.possibilities:
                raise _with_near_options(wrong) from None
            raise


def _with_near_options(wrong: click.NoSuchOption) -> click.NoSuchOption:
    """Keep only the suggestions that a typo explains. click counts the dashes, so --reason is like --json to it."""
    from difflib import SequenceMatcher

    typed = wrong.option_name.lstrip("-")
    near = []
    for option in wrong.possibilities or ():
        name = option.lstrip("-")
        if typed in name or name in typed or SequenceMatcher(a=typed, b=name).ratio() >= _TYPO_SIMILARITY:
            near.append(option)
    return click.NoSuchOption(wrong.option_name, possibilities=near, ctx=wrong.ctx)


class Group(click.Group):
    """Commands of two words."""

    command_class = CliCommand

    def __init__(self, name: str, about: str, **settings: Any) -> None:
        settings |= {"params": list(EVERYWHERE), "subcommand_metavar": "COMMAND …", "no_args_is_help": False}
        super().__init__(name, help=about, **settings)

    def list_commands(self, ctx: click.Context) -> list[str]:  # noqa: ARG002 - click's
        return list(self.commands)  # in the order in which they are written

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Suggest a command only for a typo. click would answer `reinstall` with `uninstall`."""
        try:
            return super().resolve_command(ctx, args)
        except click.NoSuchCommand as unknown:
            name = unknown.command_name
            if meant := typos.corrected(name, self.commands):
                advice = f"Did you mean {meant!r}?"
            else:
                advice = f"Choose one of: {', '.join(self.commands)}"
            raise click.NoSuchCommand(name, f"there is no command {name!r}. {advice}", ctx=ctx) from None


def command(name: str | None = None, **settings: Any) -> Callable[[Callable[..., int | None]], CliCommand]:
    """Make a function a `CliCommand`."""
    return click.command(name, cls=CliCommand, **settings)


task_option = click.option(
    "-t", "--task", metavar="TASK", type=text, shell_complete=complete_tasks, help="The task's name (optional)."
)
wait_limit_option = click.option(
    "--wait", metavar="TIME", type=wait_time, help="Give up after TIME; 0 does not wait. [default: no limit]"
)
epoch_option = click.option(
    "--epoch", metavar="N", type=click.IntRange(0), help="Refuse unless the claim's epoch is still N."
)


class Ended(NamedTuple):
    """How a program ended, and what it said on both streams."""

    status: int
    said: str


def run_program(argv: Sequence[str], env: Mapping[str, str], cwd: str, patience_s: float = 60.0) -> Ended:
    """Run it without a terminal and wait; status 124 if it hung, 127 if it is not there."""
    null, pipe, both = subprocess.DEVNULL, subprocess.PIPE, subprocess.STDOUT
    try:
        done = subprocess.run(argv, cwd=cwd, env=dict(env), stdin=null, stdout=pipe, stderr=both, timeout=patience_s)
    except subprocess.TimeoutExpired:
        return Ended(124, f"timed out after {patience_s:.0f} s")
    except OSError as error:
        return Ended(127, str(error))
    return Ended(done.returncode, done.stdout.decode("utf-8", "replace").strip())
