"""Protect every repository in which one of the user's coding agents works (the ``setup`` command)."""

from collections.abc import Mapping
from typing import Any, cast

import click

from synapse_git.agents.programs import PROGRAMS
from synapse_git.base import repo_paths
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError, UsageError
from synapse_git.cli.admin import help_files
from synapse_git.cli.admin.install import check_it_stays
from synapse_git.cli.common import agent_setup, confirmation, output
from synapse_git.cli.common.command import command
from synapse_git.cli.common.context import Context
from synapse_git.repo import setup_scope
from synapse_git.repo.settings import SETUP_EXCLUDE
from synapse_hooks.agents.install import USER, is_present, run_verb


@command()
@click.option("-y", "--yes", is_flag=True, help="Do not ask.")
def setup(context: Context, yes: bool) -> int:
    """Protect every repository in which your coding agents work.

    It adds hooks to the settings of each coding agent that you have. From then on the guard is installed in a
    repository when an agent first works there. No tracked file is changed. Run it again after you install another
    agent. It also installs the manual page, and completion for bash, zsh and fish. The exit status is 1 if an agent's
    settings keep the hooks from running.

    \b
      synapse-git setup            # once for your user
      synapse-git uninstall        # leave this repository alone
      synapse-git uninstall --all  # remove the guard everywhere
    """
    # Refuse if this program runs from a temporary cache, as under `uvx`.
    check_it_stays(context.env)
    env = context.env
    names = [name for name in PROGRAMS if is_present(name, env)]
    if not names:
        raise UsageError(
            f"no coding agent was found, neither on PATH nor by its settings ({', '.join(PROGRAMS)}). "
            "Install one, or start it once, and run this again"
        )
    plan = [f"  add hooks for {name} to {repo_paths.show(PROGRAMS[name].users(env))}" for name in names]
    plan.append("  install Git hooks in each repository when an agent first works there. No tracked file changes")
    plan.append("  add the manual page, and completion for bash, zsh and fish")
    if not context.json:
        output.result("\n".join(["This will:", *plan]))
    if not yes and not _agrees():
        output.message("Nothing was changed.")
        return EXIT_REFUSED
    installed, failed, lines = [], [], [""]
    for name in names:
        try:
            report = _install(context, name)
        except CheckoutError as error:
            failed.append({"name": name, "error": str(error)})
            lines.append(f"{name}: no hooks: {error}")
            continue
        installed.append(report)
        # The hooks were written, but the agent will not run them.
        if agent_setup.is_ignored(report):
            failed.append({"name": name, "error": report["note"]})
        lines.append(f"{name}: {agent_setup.describe_installation(report)}")
        lines += [f"  {report['note']}"] if report["note"] else []
    help_paths, help_lines = _add_help(env)
    lines += help_lines
    if installed:
        setup_scope.switch(env, on=True)
    if failed:
        lines.append(
            f"Not protected: {', '.join(failure['name'] for failure in failed)}. Fix that, and run this again."
        )
    if len(failed) < len(names):
        lines.append("Start your agents as usual, and restart those that are running.")
        lines.append(f"To leave a directory unprotected: git config --global --add {SETUP_EXCLUDE.key} DIRECTORY")
    context.answer({"agents": installed, "failed": failed, "help_files": help_paths}, "\n".join(lines))
    return EXIT_REFUSED if failed else 0


def _install(context: Context, name: str) -> dict[str, Any]:
    """Add an agent's hooks to the user's settings, and return the report of `run_verb`. Raises: CheckoutError."""
    (report,) = run_verb("install", [name], USER, "/", context.env)
    here = context.checkout_if_any
    if here is None or agent_setup.is_ignored(report):
        return report
    # The current project's own settings may switch the hooks off. To find out, install again from inside the project.
    # The hooks are already there, so this changes nothing.
    (in_project,) = run_verb("install", [name], USER, here.root, context.env)
    if agent_setup.is_ignored(in_project):
        return report | {"state": in_project["state"], "note": in_project["note"]}
    return report


def _add_help(env: Mapping[str, str]) -> tuple[list[str], list[str]]:
    """Install the manual page and shell completion. Return the paths written, and the lines to show the user.

    The protection works without these files, so a failure to write them is only reported.
    """
    program = cast("help_files.Documented", click.get_current_context().find_root().command)
    try:
        written = help_files.install(program, env)
    except OSError as error:
        why = f"cannot write {error.filename}: {error.strerror}"
        return [], [f"no manual page or completion: {why}. Fix that, and run this again"]
    return written, ["manual page and completion installed", *(f"  {hint}" for hint in help_files.hints(env))]


def _agrees() -> bool:
    """Ask the user to confirm, and return the answer. Raises: UsageError, if there is no terminal."""
    if not confirmation.is_interactive():
        raise UsageError("there is no terminal to ask in, so nothing was changed. To confirm: synapse-git setup --yes")
    return confirmation.confirm("Go on?")
