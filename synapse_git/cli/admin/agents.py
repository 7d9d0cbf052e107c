"""Install, remove and show our hooks in coding agents (the ``agents`` commands)."""

import click

from synapse_git.agents import waiting_hooks
from synapse_git.agents.programs import PROGRAMS
from synapse_git.cli.admin.install import check_it_stays
from synapse_git.cli.common import output
from synapse_git.cli.common.agent_setup import describe_installation, title
from synapse_git.cli.common.command import Group
from synapse_git.cli.common.context import Context
from synapse_git.repo import setup_scope
from synapse_hooks.agents.install import INSTRUCTIONS, run_verb
from synapse_hooks.agents.install import plugin_path as make_plugin

NAMES = tuple(PROGRAMS)
"""The coding agents that can have hooks."""

agents = Group("agents", "Manage the hooks in your coding agents.")

_which = click.argument("which", nargs=-1, required=True, metavar="NAME…", type=click.Choice(NAMES))
_project = click.option(
    "--project",
    "place",
    flag_value="project",
    help="Use the project's tracked settings file, which everyone shares.",
)
_user = click.option(
    "--user",
    "place",
    flag_value="user",
    help="Use the agent's user settings, for all repositories with the guard.",
)


@agents.command()
@_which
@_project
@_user
def install(context: Context, which: tuple[str, ...], place: str | None) -> None:
    """Add the guard's hooks to coding agents.

    The hooks refuse edits to files that others have reserved with `claim`. An edit protects only its own lines. The
    rest of the configuration stays as it is.

    \b
      synapse-git agents install claude         # for you, in this checkout
      synapse-git agents install claude --user  # wherever the guard is installed; see also: setup
    """
    check_it_stays(context.env)
    _change(context, "install", which, place)
    here = context.checkout_if_any
    if here and not here.installed() and not setup_scope.is_set_up(context.env):
        output.message("note: edits are not checked here until you set up the repository: synapse-git install")


@agents.command()
@_which
@_project
@_user
def uninstall(context: Context, which: tuple[str, ...], place: str | None) -> None:
    """Remove the guard's hooks from coding agents. The rest of the configuration stays as it is."""
    _change(context, "uninstall", which, place)
    if place == "user":
        setup_scope.leave_out_agents(context.env, which)
    # In such an agent, a hook waits in the background to wake it with a comment from the user. Stop those hooks.
    if any(PROGRAMS[name].waits_after for name in which):
        here = context.checkout_if_any if place != "user" else None
        waiting_hooks.dismiss(context.hub, [here.root] if here else None)


def _change(context: Context, verb: str, which: tuple[str, ...], place: str | None) -> None:
    """Install or uninstall the hooks of the agents ``which``, as ``verb`` says, and print the results."""
    reports, lines = run_verb(verb, which, place or "checkout", context.directory, context.env), []
    for report in reports:
        copy = f"; backup: {report['copy']}" if report["copy"] else ""
        if verb == "install" and (report["changed"] or report["state"] != "installed"):
            result = describe_installation(report)
        else:
            result = "hooks removed" if report["changed"] else "the configuration is unchanged"
        lines.append(f"{title(report['name'])}: {result} ({report['file']}{copy})")
        if note := report.get("note"):
            lines.append(f"  {note}")
    context.answer({"agents": reports}, "\n".join(lines))


@agents.command()
@click.argument("which", nargs=-1, metavar="[NAME…]", type=click.Choice(NAMES))
@_project
@_user
def status(context: Context, which: tuple[str, ...], place: str | None) -> None:
    """Show which coding agents have our hooks.

    Where hooks are installed but do not run, it says why.
    """
    scopes = [place or "user"]
    if not place and context.checkout_if_any:
        scopes = ["checkout", "user"]
    reports = [*run_verb("status", which, scope, context.directory, context.env) for scope in scopes]
    # If an agent has hooks in one scope, such as the user's settings, do not list them as missing in the other.
    with_hooks = {report["name"] for report in reports if report["state"] != "missing"}
    shown = [report for report in reports if report["state"] != "missing" or report["name"] not in with_hooks]
    rows = [
        (
            report["name"],
            "yes" if report["found"] else "not on PATH",
            report["scope"],
            report["state"] + (f": {report['detail']}" if report["detail"] else ""),
            report["file"],
        )
        for report in sorted(shown, key=lambda report: NAMES.index(report["name"]))
    ]
    if context.json:
        output.structure({"agents": reports})
    else:
        output.table(("AGENT", "THERE", "FOR", "HOOKS", "CONFIGURATION"), rows)


@agents.command("print")
@_which
@_project
@_user
def print_(context: Context, which: tuple[str, ...], place: str | None) -> None:
    """Print what `agents install` would write, and where."""
    reports = run_verb("print", which, place or "checkout", context.directory, context.env)
    if context.json:
        output.structure({"agents": reports})
        return
    for report in reports:
        output.message(f"{report['name']}, in {report['file']}:")
        output.result(report["text"].rstrip("\n"))


@agents.command()
def instructions(context: Context) -> None:
    """Print what to tell an agent, for AGENTS.md or CLAUDE.md.

    \b
      synapse-git agents instructions >>AGENTS.md  # once in a project
    """
    text = f"## Others work in this checkout\n\n{INSTRUCTIONS}"
    context.answer({"instructions": text}, text)


@agents.command("plugin-path")
def plugin_path(context: Context) -> None:
    """Print the path of our Claude Code plugin, which contains the hooks.

    \b
      claude --plugin-dir "$(synapse-git agents plugin-path)"  # without touching any settings
    """
    path = make_plugin(context.env)
    context.answer({"path": path}, path)
