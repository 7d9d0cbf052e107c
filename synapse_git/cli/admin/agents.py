"""``agents``: install, remove and show our hooks in coding agents."""

from __future__ import annotations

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
    if any(PROGRAMS[name].waits_after for name in which):
        here = context.checkout_if_any if place != "user" else None
        waiting_hooks.dismiss(context.hub, [here.root] if here else None)


def _change(context: Context, verb: str, which: tuple[str, ...], place: str | None) -> None:
    found, lines = run_verb(verb, which, place or "checkout", context.directory, context.env), []
    for one in found:
        copy = f"; backup: {one['copy']}" if one["copy"] else ""
        if verb == "install" and (one["changed"] or one["state"] != "installed"):
            result = describe_installation(one)
        else:
            result = "hooks removed" if one["changed"] else "the configuration is unchanged"
        lines.append(f"{title(one['name'])}: {result} ({one['file']}{copy})")
        lines += [f"  {note}"] if (note := one.get("note")) else []
    context.answer({"agents": found}, "\n".join(lines))


@agents.command()
@click.argument("which", nargs=-1, metavar="[NAME…]", type=click.Choice(NAMES))
@_project
@_user
def status(context: Context, which: tuple[str, ...], place: str | None) -> None:
    """Show which coding agents have our hooks.

    Where hooks are installed but do not run, it says why.
    """
    places = [place] if place else ["checkout", "user"] if context.checkout_if_any else ["user"]
    found = [one for each in places for one in run_verb("status", which, each, context.directory, context.env)]
    # That hooks are missing in one place says nothing where they are in the other.
    there = {one["name"] for one in found if one["state"] != "missing"}
    shown = [one for one in found if one["state"] != "missing" or one["name"] not in there]
    rows = [
        (
            one["name"],
            "yes" if one["found"] else "not on PATH",
            one["scope"],
            one["state"] + (f": {one['detail']}" if one["detail"] else ""),
            one["file"],
        )
        for one in sorted(shown, key=lambda one: NAMES.index(one["name"]))
    ]
    if context.json:
        output.structure({"agents": found})
    else:
        output.table(("AGENT", "THERE", "FOR", "HOOKS", "CONFIGURATION"), rows)


@agents.command("print")
@_which
@_project
@_user
def print_(context: Context, which: tuple[str, ...], place: str | None) -> None:
    """Print what `agents install` would write, and where."""
    found = run_verb("print", which, place or "checkout", context.directory, context.env)
    if context.json:
        output.structure({"agents": found})
        return
    for one in found:
        output.message(f"{one['name']}, in {one['file']}:")
        output.result(one["text"].rstrip("\n"))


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
