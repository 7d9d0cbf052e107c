"""Find out from a coding agent's own settings whether it runs the hooks that we have installed.

A setting or an environment variable may turn all hooks off. An agent may also skip hooks until the user trusts them, or
load our hooks from a plugin. Start reading at `why_off`.
"""

import glob
import json
import os
from collections.abc import Mapping, Sequence
from typing import Any
lazy import tomllib

from synapse_git.agents.agent_program import AgentProgram, Entry
from synapse_git.base import nested_values
from synapse_git.base.files import read_or_empty
from synapse_hooks.agents import json_hooks
from synapse_hooks.agents.json_hooks import JsonHooks

PLUGIN = "synapse-git@synapse-git"


def why_off(program: AgentProgram, path: str, root: str, env: Mapping[str, str]) -> str:
    """Explain why ``program`` does not run our hooks in the file ``path``, and what to do. Return '' if it runs them.

    ``root`` is the checkout in which the agent is started, or '' for none.
    """
    if why := _why_switched_off(program, path, root, env):
        return why
    return program.why_off(_SettingsFiles(program, root, env), path) if program.why_off else ""


def lacks_only_trust(program: AgentProgram, path: str, root: str, env: Mapping[str, str]) -> bool:
    """Return true if hooks that do not run now will run once the user has trusted them.

    That is the usual state just after an installation.
    """
    # Only an agent that asks the user to trust hooks has a `trust_file`, in which it records that trust.
    return bool(program.trust_file) and not _why_switched_off(program, path, root, env)


def _why_switched_off(program: AgentProgram, path: str, root: str, env: Mapping[str, str]) -> str:
    """Name the variable, unsupported JSON syntax or setting that turns the hooks off. Return '' if there is none."""
    for variable in program.off_variables:
        if env.get(variable, "").lower() in ("1", "true", "yes", "on"):
            return f"{variable} is set in your environment. Unset it"
    # Such an agent gets a script instead of JSON entries, so the checks below do not apply.
    if program.script:
        return ""
    if unsupported := _unsupported_syntax(program, _text(path)):
        return f"it ignores the whole file, which is not plain JSON. Remove from it: {', '.join(unsupported)}"
    settings = _SettingsFiles(program, root, env)
    files = list(settings.all_files)
    if program.switches_in_hooks_file:
        files.append(path)
    for key, off_value in program.switches.items():
        file, value = settings.effective(files, *key.split("."))
        if value is off_value:
            return f"{key} is {json.dumps(off_value)} in {file}. Remove that setting"
    return ""


def enables_plugin(program: AgentProgram, root: str, env: Mapping[str, str]) -> str:
    """Return the settings file that enables our plugin in the checkout at ``root``, or '' if the plugin is off."""
    settings = _SettingsFiles(program, root, env)
    file, value = settings.effective(settings.all_files, "enabledPlugins", PLUGIN)
    return file if value is True else ""


def may_be_trusted(program: AgentProgram, path: str, env: Mapping[str, str]) -> bool:
    """Return true if the user may have trusted the hooks in ``path`` in their present form.

    If so, ``program`` would skip any of those hooks that we changed.
    """
    is_users_file = path == os.path.realpath(program.users(env))
    if not program.trust_file or (is_users_file and program.trusts_users_hooks):
        return False
    try:
        with open(f"{program.directory(env)}/{program.trust_file}", "rb") as file:
            return program.trust_key.encode() in file.read()
    except FileNotFoundError:
        # Hooks in an unusual place may have their settings in an unusual place too.
        return not is_users_file


class _SettingsFiles:
    """Implements `agent_program.Settings` for an agent that is started in the checkout at ``root``."""

    def __init__(self, program: AgentProgram, root: str, env: Mapping[str, str]) -> None:
        self._program = program
        self.user_files = [f"{program.directory(env)}/{file}" for file in program.settings]
        self.managed_files = [*sorted(glob.glob(pattern)) for pattern in program.managed_settings]
        project_files = [f"{root}/{file}" for file in program.project_settings] if root else []
        self.all_files = [*self.user_files, *project_files, *self.managed_files]

    def effective(self, files: Sequence[str], *keys: str) -> tuple[str, Any]:
        """Return the last of ``files`` that sets the nested key, and its value. Return '' and None if none does."""
        for file in reversed(files):
            value = nested_values.get(self._parsed(file), *keys)
            if value is not None:
                return file, value
        return "", None

    def our_entries(self, path: str) -> list[tuple[str, int, Entry]]:
        hooks = JsonHooks(self._program.name)
        ours = []
        for event, entries in json_hooks.read(_text(path))[json_hooks.HOOKS].items():
            for index, entry in enumerate(entries if isinstance(entries, list) else ()):
                if hooks.owns(entry):
                    ours.append((event, index, entry))
        return ours

    def _parsed(self, file: str) -> Any:
        """Parse the file as the agent would. Return None if the file is missing, or the agent cannot parse it."""
        text = _text(file)
        try:
            if file.endswith(".toml"):
                return tomllib.loads(text.removeprefix("\ufeff"))
            # An agent with `lenient_settings` restricts the JSON syntax only in its hooks file.
            if not self._program.lenient_settings and _unsupported_syntax(self._program, text):
                return None
            return json_hooks.read(text)
        except ValueError, RecursionError:
            return None


def _text(file: str) -> str:
    return read_or_empty(file).decode("utf-8", "replace")


def _unsupported_syntax(program: AgentProgram, text: str) -> list[str]:
    """List the deviations from strict JSON in ``text``, such as comments, that the agent does not accept."""
    return [extension for extension in json_hooks.extensions(text) if extension not in program.tolerates]
