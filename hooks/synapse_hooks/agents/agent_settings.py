"""Read the agents' own settings that decide whether installed hooks run: switches, trust and plugins."""

from __future__ import annotations

import glob
import hashlib
import json
import re
import sys
import tomllib
from collections.abc import Mapping, Sequence
from typing import Any

from synapse_hooks.agents import json_hooks
from synapse_hooks.agents.coding_agents import CODING_AGENTS
from synapse_hooks.agents.json_hooks import JsonHooks

PLUGIN = "synapse-git@synapse-git"
# Upgrades have added these. Until the user trusts them, the hub reads the same from Codex's transcript.
_OPTIONAL_IN_CODEX = ("Interrupt", "UserPromptSubmit")
_CLAUDE_MANAGED = "/Library/Application Support/ClaudeCode" if sys.platform == "darwin" else "/etc/claude-code"
_GEMINI_SYSTEM = (
    "/Library/Application Support/GeminiCli" if sys.platform == "darwin" else "/etc/gemini-cli"
) + "/settings.json"


def why_off(name: str, path: str, root: str, env: Mapping[str, str]) -> str:
    """Why the agent ``name`` does not run our hooks in ``path``, and what to do; '' if it runs them.

    ``root``: the checkout that it is started in, '' for none.
    """
    for variable in CODING_AGENTS[name].off_variables:
        if env.get(variable, "").lower() in ("1", "true", "yes", "on"):
            return f"{variable} is set in your environment. Unset it"
    if CODING_AGENTS[name].script:
        return ""
    if unread := _unread_syntax(name, _text(path)):
        return f"it ignores the whole file, which is not plain JSON. Remove from it: {', '.join(unread)}"
    layers = _layers(name, root, env)
    if name == "copilot":
        layers.append(path)
    for key, off in CODING_AGENTS[name].switches.items():
        file, value = _effective(name, layers, key.split("."))
        if value is off:
            return f"{key} is {json.dumps(off)} in {file}. Remove that setting"
    if name == "claude":
        file, value = _effective(name, _claude_managed(), ["allowManagedHooksOnly"])
        return f"allowManagedHooksOnly is true in {file}. Ask its administrator to add the hooks" if value else ""
    if name == "gemini":
        return _disabled_in_gemini(layers)
    if name == "codex" and _untrusted_in_codex(path, env):
        return "Codex skips them until you have trusted them as they are: type /hooks in it"
    return ""


def enables_claude_plugin(root: str, env: Mapping[str, str]) -> str:
    """The settings file that enables our plugin for Claude Code in the checkout at ``root``; '' if it is off."""
    file, value = _effective("claude", _layers("claude", root, env), ["enabledPlugins", PLUGIN])
    return file if value is True else ""


def _layers(name: str, root: str, env: Mapping[str, str]) -> list[str]:
    """The agent's settings files, the weakest first."""
    agent = CODING_AGENTS[name]
    own = [f"{agent.directory(env)}/{file}" for file in agent.settings]
    project = [f"{root}/{file}" for file in agent.project_settings] if root else []
    managed = _claude_managed() if name == "claude" else [_GEMINI_SYSTEM] if name == "gemini" else []
    return [*own, *project, *managed]


def _claude_managed() -> list[str]:
    return [
        f"{_CLAUDE_MANAGED}/managed-settings.json",
        *sorted(glob.glob(f"{_CLAUDE_MANAGED}/managed-settings.d/*.json")),
    ]


def _effective(name: str, layers: Sequence[str], keys: Sequence[str]) -> tuple[str, Any]:
    """The strongest file that sets the nested key ``keys``, and the value; '' and None if none does."""
    for file in reversed(layers):
        value = _parsed(name, file)
        for key in keys:
            value = value.get(key) if isinstance(value, dict) else None
        if value is not None:
            return file, value
    return "", None


def _parsed(name: str, file: str) -> Any:
    """The file as the agent ``name`` reads it; None if it is missing, or the agent cannot parse it."""
    text = _text(file)
    try:
        if file.endswith(".toml"):
            return tomllib.loads(text.removeprefix("\ufeff"))
        # Copilot's settings may have comments, though its files of hooks may not.
        return None if name != "copilot" and _unread_syntax(name, text) else json_hooks.read(text)
    except (ValueError, RecursionError):
        return None


def _text(file: str) -> str:
    try:
        with open(file, encoding="utf-8", errors="replace") as opened:
            return opened.read()
    except OSError:
        return ""


def _unread_syntax(name: str, text: str) -> list[str]:
    return [one for one in json_hooks.extensions(text) if one not in CODING_AGENTS[name].tolerates]


def _disabled_in_gemini(layers: Sequence[str]) -> str:
    """Gemini CLI switches single hooks off by name, and joins the lists of all its files."""
    for layer in layers:
        _, names = _effective("gemini", [layer], ["hooksConfig", "disabled"])
        if isinstance(names, list) and any(str(one).startswith("synapse-git ") for one in names):
            return f"hooksConfig.disabled in {layer} lists hooks of synapse-git. Remove them from it"
    return ""


def _untrusted_in_codex(path: str, env: Mapping[str, str]) -> bool:
    """Does Codex skip our hooks in the configuration at ``path``? It does so in silence, until its user trusts them."""
    own = _layers("codex", "", env)
    ours = JsonHooks("codex")
    for event, groups in json_hooks.read(_text(path))[json_hooks.HOOKS].items():
        label = re.sub(r"(?<=.)([A-Z])", r"_\1", event).lower()
        for number, group in enumerate(groups if isinstance(groups, list) else ()):
            if ours.owns(group) and event not in _OPTIONAL_IN_CODEX:
                said = {**group, "event_name": label, "hooks": [{**group["hooks"][0], "async": False}]}
                text = json.dumps(said, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
                _, known = _effective("codex", own, ["hooks", "state", f"{path}:{label}:{number}:0", "trusted_hash"])
                if known != f"sha256:{hashlib.sha256(text.encode()).hexdigest()}":
                    return True
    return False
