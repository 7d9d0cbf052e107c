"""Install, uninstall and inspect the hooks by which coding agents consult synapse-git.

Start reading at `run_verb`. The end of the file packages the hooks as a plugin for Claude Code. The "launcher" is the
script that the hooks start. A "record" notes a configuration file that we have changed.
"""

import json
import os
from collections.abc import Mapping, Sequence
from typing import Any
lazy import shutil

from synapse_git import __version__
from synapse_git.agents.agent_program import AgentProgram
from synapse_git.agents.own_hooks import LAUNCHER
from synapse_git.agents.programs import PROGRAMS, claude
from synapse_git.base import files, layout, repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import checkout, git
from synapse_git.repo.checkout import Directories
from synapse_hooks.agents import agent_settings
from synapse_hooks.agents.configuration import (
    RECORD,
    Configuration,
    fitting_content,
    folder,
    install_launcher,
    launcher,
    launcher_works,
    records,
)

CHECKOUT, PROJECT, USER = "checkout", "project", "user"

_PLUGIN_HOOKS = "hooks/hooks.json"
_PRESENT_STATES = ("installed", "outdated")
# These Git commands print a file's name if Git already tracks or ignores the file.
_TRACKED_OR_IGNORED = ("ls-files", "check-ignore")
_EXCLUDED = "# synapse-git agents install\n/{}\n"


def run_verb(verb: str, names: Sequence[str], scope: str, cwd: str, env: Mapping[str, str]) -> list[dict[str, Any]]:
    """Install, uninstall, check or print the hooks of the agents ``names``, or of all agents if it is empty.

    Args:
        verb: ``install``, ``uninstall``, ``status`` or ``print``.
        scope: ``checkout`` (this checkout, for this user only), ``project`` (for everybody who works on the project,
            in a file that Git tracks) or ``user`` (all projects of the user).

    Returns:
        A report for each agent, with ``name``, ``scope`` and ``file``. The other keys depend on the verb:

        - ``changed`` (install, uninstall): whether anything was changed.
        - ``copy`` (install, uninstall): the path of a backup of the file, or ''.
        - ``note`` (install): what the user still has to do.
        - ``state`` (install, status): a state of `Configuration.state`, or ``off`` if installed hooks do not run.
          After ``install`` it is ``untrusted`` if the hooks lack only the user's trust.
        - ``detail`` (status): an explanation of the state.
        - ``found`` (status): whether the agent is on PATH.
        - ``plugin`` (status): whether the hooks come from our plugin. If so, ``file`` enables the plugin.
        - ``text`` (print): a configuration with our hooks.

    Raises:
        CheckoutError: if a configuration cannot be read or written, or the scope needs a checkout and there is none.
    """
    try:
        here = checkout.locate(cwd, env)
    except CheckoutError:
        if scope != USER:
            raise
        here = None
    return [_run_for_agent(verb, name, scope, here, env) for name in names or PROGRAMS]


def states(root: str, env: Mapping[str, str], names: Sequence[str] = ()) -> set[tuple[str, str]]:
    """Return pairs of an agent's name and the state of its hooks, in the checkout's and in the user's settings.

    If ``names`` is empty, all agents are included.
    """
    git_dir = checkout.at(root)
    here = Directories(root, git_dir, os.path.realpath(checkout.shared(git_dir)))
    found = set()
    for name in names or PROGRAMS:
        for scope in (CHECKOUT, USER):
            path = _file(name, scope, here, env)
            state = "missing"
            if os.path.lexists(path) or PROGRAMS[name].takes_plugin:
                state, _, _ = _state(name, scope, Configuration(name, path, env), root, env)
            found.add((name, state))
    return found


def uninstall_everywhere(roots: Sequence[str], env: Mapping[str, str]) -> tuple[list[dict[str, Any]], list[str]]:
    """Remove our hooks from the user's settings, from the checkouts at ``roots``, and from all recorded files.

    A file that Git tracks belongs to the project, and is left alone. Return reports on the changed files, like those of
    `run_verb`, and the error messages.
    """
    reports, errors = [], []
    for root, scope in [("/", USER), *((root, CHECKOUT) for root in dict.fromkeys([*roots, *_recorded_roots(env)]))]:
        for name in PROGRAMS:
            try:
                (status,) = run_verb("status", [name], scope, root, env)
                is_ours = status["state"] != "missing" and (scope == USER or not _is_tracked(status["file"]))
                if is_ours and (status["state"] != "broken" or _names_our_hook(status["file"])):
                    reports += run_verb("uninstall", [name], scope, root, env)
            except CheckoutError as error:
                errors.append(str(error))
    # An environment variable that is no longer set may have led to a file elsewhere.
    for path in _recorded_files(env):
        try:
            reports += _uninstall_recorded(path, env)
        except CheckoutError as error:
            errors.append(str(error))
    return [report for report in reports if report["changed"]], [*dict.fromkeys(errors)]


def _uninstall_recorded(path: str, env: Mapping[str, str]) -> list[dict[str, Any]]:
    """Remove our hooks from a file that a record names. Raises: CheckoutError.

    The record does not say which agent the file belongs to, so every agent is tried.
    """
    if _is_projects_own(path):
        return []
    configurations = {name: Configuration(name, path, env) for name in PROGRAMS}
    states = {name: configuration.state() for name, configuration in configurations.items()}
    names = [name for name, (state, _) in states.items() if state in _PRESENT_STATES]
    if not names:
        # Any agent with a JSON file can tell whether the file is broken. An agent with a `script` has no JSON file.
        reader = next(name for name, program in PROGRAMS.items() if not program.script)
        state, detail = states[reader]
        if state == "broken" and os.path.exists(path) and _names_our_hook(path):
            raise CheckoutError(detail)
        # The file has no hooks of ours, so just delete its record.
        configurations[reader].forget()
    reports = []
    for name in names:
        changed = configurations[name].uninstall()
        reports.append(
            {"name": name, "scope": USER, "file": path, "changed": changed, "copy": configurations[name].copy}
        )
    return reports


def _is_projects_own(path: str) -> bool:
    """Return true if ``path`` is an agent's configuration file in a project, and Git tracks it."""
    root = next(layout.projects_around(os.path.dirname(path)), "")
    names = {*(agent.project, agent.untracked) for agent in PROGRAMS.values()}
    return bool(root) and os.path.exists(path) and os.path.relpath(path, root) in names and _is_tracked(path)


def leaves_plugin(env: Mapping[str, str]) -> bool:
    """Return true if Claude Code may have our plugin installed. Only Claude Code itself can remove the plugin."""
    return os.path.isdir(f"{folder(env)}/claude-plugin") or bool(agent_settings.enables_plugin(claude.PROGRAM, "", env))


def _recorded_files(env: Mapping[str, str]) -> list[str]:
    found = (RECORD.read(path) for path in records(env))
    return [record["file"] for record in found if record.get("file")]


def _recorded_roots(env: Mapping[str, str]) -> list[str]:
    """Return the checkouts in which `agents install` has changed a file."""
    paths = filter(os.path.exists, _recorded_files(env))
    return [root for path in paths if (root := next(layout.projects_around(os.path.dirname(path)), ""))]


def _is_tracked(path: str) -> bool:
    directory, name = os.path.split(path)
    return bool(git.output(directory, "ls-files", "--", f":(literal){name}", ok=(0, 128)))


def _names_our_hook(path: str) -> bool:
    """Return true if a file that we cannot parse may hold one of our hooks. Each of them mentions the launcher."""
    content = files.read_or_none(path, RECORD.max_bytes)
    return content is None or f"synapse-git/{LAUNCHER}".encode() in content


def is_on_path(name: str, env: Mapping[str, str]) -> bool:
    """Check whether the PATH of ``env`` has a program of that name."""
    return shutil.which(name, path=env.get("PATH")) is not None


def is_present(name: str, env: Mapping[str, str]) -> bool:
    """Return true if the agent is on this machine.

    An agent that runs inside an editor has a settings directory, but no program on PATH.
    """
    return is_on_path(name, env) or os.path.isdir(PROGRAMS[name].directory(env))


def _run_for_agent(
    verb: str, name: str, scope: str, here: Directories | None, env: Mapping[str, str]
) -> dict[str, Any]:
    """Carry out ``verb`` for the agent ``name``, and return its report for `run_verb`."""
    path = _file(name, scope, here, env)
    report = {"name": name, "scope": scope, "file": path}
    if verb == "print":
        return report | {"text": fitting_content(name, env).text()}
    configuration = Configuration(name, path, env)
    if verb == "uninstall":
        changed = configuration.uninstall()
        if here and scope != USER:
            _exclude(here, path, excluded=False)
        return report | {"changed": changed, "copy": configuration.copy}
    changed = verb == "install" and configuration.install()
    root = here.root if here else ""
    state, detail, enabling_file = _state(name, scope, configuration, root, env)
    report["file"] = enabling_file or path
    if verb == "status":
        return report | {
            "state": state,
            "detail": detail,
            "found": is_on_path(name, env),
            "plugin": bool(enabling_file),
        }
    if here and scope != USER and changed:
        _exclude(here, path, excluded=scope == CHECKOUT)
    is_untrusted = state == "off" and agent_settings.lacks_only_trust(PROGRAMS[name], path, root, env)
    report["state"] = "untrusted" if is_untrusted else state
    notes = [detail, PROGRAMS[name].note]
    if scope != USER:
        notes.append(PROGRAMS[name].project_note)
    return report | {"changed": changed, "copy": configuration.copy, "note": "\n  ".join(filter(None, notes))}


def _state(
    name: str, scope: str, configuration: Configuration, root: str, env: Mapping[str, str]
) -> tuple[str, str, str]:
    """Return the state of an agent's hooks, an explanation, and the settings file that enables our plugin.

    That file is '' unless the hooks come from the plugin.
    """
    state, detail = configuration.state()
    enabling_file = _enabling_plugin(PROGRAMS[name], scope, root, env) if state == "missing" else ""
    if enabling_file:
        state, detail = "installed", "as a plugin"
        if not launcher_works(env):
            state, detail = "outdated", f"{launcher(env)} is missing or of another installation"
    file = enabling_file or configuration.path
    if state == "installed" and (why := agent_settings.why_off(PROGRAMS[name], file, root, env)):
        state, detail = "off", why
    return state, detail, enabling_file


def _enabling_plugin(program: AgentProgram, scope: str, root: str, env: Mapping[str, str]) -> str:
    """Return the file of ``scope`` that enables our plugin. Return '' if none does, or the plugin was never made."""
    if not program.takes_plugin or not os.path.isdir(f"{folder(env)}/claude-plugin"):
        return ""
    file = agent_settings.enables_plugin(program, root, env)
    in_project = bool(root) and file.removeprefix(f"{root}/") in program.project_settings
    return file if in_project == (scope != USER) else ""


def _file(name: str, scope: str, here: Directories | None, env: Mapping[str, str]) -> str:
    """Return the path of the agent's hooks file for ``scope``."""
    agent = PROGRAMS[name]
    if not here or scope == USER:
        return agent.users(env)
    # `project` and `untracked` are paths relative to the checkout. Not every agent has an untracked file for one user.
    tracked, untracked = f"{here.root}/{agent.project}", f"{here.root}/{agent.untracked}"
    if scope == PROJECT or not agent.untracked:
        return tracked
    # Prefer a file that already has our hooks. Claude Code reads the main checkout's untracked file in every worktree.
    # Hooks in the project's tracked file are enough too.
    in_main_checkout = f"{os.path.dirname(here.common_dir)}/{agent.untracked}"
    with_our_hooks = (
        path
        for path in (untracked, in_main_checkout, tracked)
        if Configuration(name, path, env).state()[0] in _PRESENT_STATES
    )
    return next(with_our_hooks, untracked)


def _exclude(here: Directories, path: str, *, excluded: bool) -> None:
    """Add the file ``path`` to .git/info/exclude, or remove our entry for it if ``excluded`` is false.

    This hides a file that only this user has. A file that Git already tracks or ignores is not added.
    """
    root = here.root if repo_paths.covers(here.root, path) else os.path.dirname(here.common_dir)
    name, excludes = os.path.relpath(path, root), f"{here.common_dir}/info/exclude"
    entry = _EXCLUDED.format(name)
    try:
        with open(excludes, encoding="utf-8", errors="surrogateescape") as file:
            text = file.read()
    except OSError:
        text = ""
    if not excluded:
        after = text.replace(entry, "")
    elif any(git.output(root, git_command, "--", name, ok=(0, 1)) for git_command in _TRACKED_OR_IGNORED):
        return
    else:
        line_break = "\n" if text and not text.endswith("\n") else ""
        after = text + line_break + entry
    if after != text:
        os.makedirs(os.path.dirname(excludes), exist_ok=True)
        files.write(excludes, after.encode("utf-8", "surrogateescape"), 0o644)


# ---- a plugin for Claude Code, with a skill that says how to work beside others ----

INSTRUCTIONS = """\
- `synapse-git status` shows who works on what. Do not edit what others claimed.
- Editing a free file claims it, and committing it releases it. `synapse-git commit -m TEXT` commits only your lines.
- Refused? Work on something else, and wait for the file as the refusal says, or else with
  `synapse-git check --wait 100s PATH`. Do not try another tool.
- Are your edits not checked by hooks? Then claim before you edit: `synapse-git claim PATH`. Such a claim stays
  until you release it: `synapse-git release`. To give it to another agent: `synapse-git handoff AGENT`.
- During a long silent job: `synapse-git heartbeat`. SYNAPSE_OVERRIDE and `synapse-git allow` are for people only."""
_SKILL = f"""\
---
name: working-beside-others
description: How to work in a Git checkout that other agents and people use at the same time. Use it when synapse-git
  refuses an edit, a command or a commit, or before you change files that somebody else may be working on.
---

{INSTRUCTIONS}
"""


def plugin_hooks(env: Mapping[str, str]) -> str:
    """Return the path of the file that lists the plugin's hooks."""
    return f"{folder(env)}/claude-plugin/{_PLUGIN_HOOKS}"


def plugin_path(env: Mapping[str, str]) -> str:
    """Write or update a Claude Code plugin with our hooks, and return its folder. Raises: OSError, CheckoutError.

    The folder is also a plugin marketplace. Its only entry gets the plugin by running the command that calls this
    function, so the plugin always matches the installed synapse-git.
    """
    install_launcher(env)
    top = f"{folder(env)}/claude-plugin"
    about = {
        "name": "synapse-git",
        "description": "Asks before an edit whether somebody else works on the file.",
    }
    author = {"name": "synapse-git"}
    plugin = {**about, "version": __version__, "author": author, "license": "Apache-2.0"}
    source = {"source": "command", "command": "synapse-git agents plugin-path"}
    marketplace = {**about, "owner": author, "plugins": [{**about, "source": source}]}
    contents = {
        ".claude-plugin/plugin.json": json.dumps(plugin, indent=2) + "\n",
        ".claude-plugin/marketplace.json": json.dumps(marketplace, indent=2) + "\n",
        _PLUGIN_HOOKS: fitting_content(claude.PROGRAM.name, env).text(),
        "skills/working-beside-others/SKILL.md": _SKILL,
    }
    for name, text in contents.items():
        os.makedirs(os.path.dirname(f"{top}/{name}"), exist_ok=True)
        files.write(f"{top}/{name}", text.encode(), 0o644)
    return top
