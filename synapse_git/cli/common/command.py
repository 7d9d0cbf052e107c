"""Building blocks for commands: click classes, shared options, value types, and a way to run other programs."""

import subprocess
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple
lazy from difflib import SequenceMatcher

import click
lazy from click.shell_completion import CompletionItem

from synapse_git.base import durations
from synapse_git.base.errors import CheckoutError, Refused, SynapseError, UsageError
from synapse_git.cli.common import output
from synapse_git.client import hub_client
from synapse_git.landing.destinations import killed_landings
lazy from synapse_git.cli.common import path_display, typos


def text(given: str) -> str:
    """Accept any UTF-8 text but the empty string, which a script's unset variable would give. Raises: BadParameter."""
    if any("\ud800" <= character <= "\udfff" for character in given):
        raise click.BadParameter("this is not UTF-8 text")
    return path(given)


def path(given: str) -> str:
    """Accept any non-empty file name, even one that is not UTF-8. Raises: BadParameter."""
    if not given:
        raise click.BadParameter("the value is empty")
    return given


def duration(given: str, *, may_be_zero: bool = False) -> float:
    """Convert a duration to seconds with `durations.parse`. Raises: BadParameter."""
    try:
        return durations.parse(given, may_be_zero=may_be_zero)
    except ValueError as error:
        raise click.BadParameter(str(error)) from None


def wait_time(given: str) -> float:
    """Convert the value of ``--wait``, which may be 0, to seconds. Raises: BadParameter."""
    return duration(given, may_be_zero=True)


def either(argument: str | None, option: str | None, what: str) -> str:
    """Return a value that may be given as an argument or as an option; '' for neither. Raises: UsageError."""
    if argument and option and argument != option:
        raise UsageError(f"name only one {what}, not {argument!r} and {option!r}")
    return argument or option or ""


def complete_files(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[Any]:  # noqa: ARG001 - click's
    """Have the shell complete names of files."""
    return [CompletionItem(incomplete, type="file")]


def complete_tasks(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[Any]:  # noqa: ARG001 - click's
    """Complete the names of the tasks that are claimed now. This does not start a hub."""
    try:
        answer = hub_client.ask_running(ctx.find_root().obj.env, "/v2/claims", 1.0)
    except SynapseError:
        return []
    claims = answer.document["claims"] if answer else ()
    return [claim["task_id"] for claim in claims if claim["task_id"].startswith(incomplete)]


def _remember(ctx: click.Context, param: click.Parameter, value: Any) -> None:
    """Store the value of a global option in the `Context`.

    If the option is given both before and after the command's name, the later value counts.
    """
    if value and param.name:
        setattr(ctx.find_root().obj, param.name, value)


_TYPO_SIMILARITY = 0.65

EVERYWHERE = tuple(
    click.Option(names, help=help_text, expose_value=False, is_eager=True, callback=_remember, **settings)
    for names, help_text, settings in (
        (["--json"], "Print one JSON document instead of text.", {"is_flag": True}),
        (["--agent", "agent_option"], "Act under this name.", {"metavar": "NAME", "type": text}),
        (["-C", "directory_option"], "Run as if started in DIR.", {"metavar": "DIR", "type": path}),
    )
)
"""Options that may stand before a command or after it."""


class CliCommand(click.Command):
    """A command whose callback takes the `Context` first, and returns an exit status or None.

    The callback's docstring is the help text. The command takes the options in `EVERYWHERE` besides its own.
    """

    def __init__(self, name: str | None, callback: Callable[..., int | None], **settings: Any) -> None:
        super().__init__(name, callback=click.pass_obj(callback), **settings)
        self.params += EVERYWHERE

    def invoke(self, ctx: click.Context) -> Any:
        # Clean up after a `land` that was killed. If the directory is missing, a command that needs it reports that
        # itself.
        with suppress(CheckoutError):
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
        except click.UsageError as error:
            # The context decides which command's help the error refers to, and click's parser does not always set it.
            error.ctx = error.ctx or ctx
            if isinstance(error, click.NoSuchOption) and error.possibilities:
                raise _with_near_options(error) from None
            raise


def _with_near_options(error: click.NoSuchOption) -> click.NoSuchOption:
    """Return the error with only those suggestions that a typo could explain.

    click counts the dashes when it compares names, and so would suggest ``--json`` for ``--reason``.
    """
    typed = error.option_name.lstrip("-")
    near = []
    for option in error.possibilities or ():
        name = option.lstrip("-")
        if typed in name or name in typed or SequenceMatcher(a=typed, b=name).ratio() >= _TYPO_SIMILARITY:
            near.append(option)
    return click.NoSuchOption(error.option_name, possibilities=near, ctx=error.ctx)


class Group(click.Group):
    """A command with subcommands, such as `team` in `team join`."""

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
    """The exit status of a program, and its combined standard output and standard error (``said``)."""

    status: int
    said: str


def run_program(argv: Sequence[str], env: Mapping[str, str], cwd: str, patience_s: float = 60.0) -> Ended:
    """Run a program without a terminal, and wait for it.

    The status is 124 after a timeout, and 127 if the program cannot be started.
    """
    null, pipe, both = subprocess.DEVNULL, subprocess.PIPE, subprocess.STDOUT
    try:
        done = subprocess.run(argv, cwd=cwd, env=dict(env), stdin=null, stdout=pipe, stderr=both, timeout=patience_s)
    except subprocess.TimeoutExpired:
        return Ended(124, f"timed out after {patience_s:.0f} s")
    except OSError as error:
        return Ended(127, str(error))
    return Ended(done.returncode, done.stdout.decode("utf-8", "replace").strip())
