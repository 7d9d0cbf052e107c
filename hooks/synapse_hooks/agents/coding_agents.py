"""The coding agents that can have hooks: where each looks for them, and what it wants to find there."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from synapse_git.base import hub_process
from synapse_git.client.hook_protocol import WAIT

# The file that every agent starts, under a path that is spelled alike on every machine: a project can track it, and an
# agent that asks its user to trust a command asks once. Where the program is missing nothing happens.
LAUNCHER = "agent-hook"
_FILE = f'"${{XDG_DATA_HOME:-$HOME/.local/share}}/synapse-git/{LAUNCHER}"'
# Seconds for one call: long enough for a hub that has to be started first.
_TIMEOUT_S = 10
# The hook that waits for a comment ends with its session or the next turn, which may be after a holiday.
_WAIT_TIMEOUT_S = 21 * 86_400

Entry = dict[str, Any]

# What people have in JSON files beside JSON.
BYTE_ORDER_MARK, COMMENTS, TRAILING_COMMAS = "the byte order mark", "comments", "trailing commas"


class CodingAgent(NamedTuple):
    """``program``: its name on PATH.

    ``project``: its configuration below a project's root; ``untracked``: the same for one user only, '' where there is
    none; ``home``, ``file``: its directory below the user's home, and its configuration in there; ``variables``: those
    that move this directory, the strongest first, each with what follows its value in the path.

    ``events``: those that we are told of, each with the tools that it is for ('' for all, or where there are none);
    ``second_entries``: more tools for some events, in an entry of their own;
    ``waits_after``: the events after which a hook waits in the background, to wake the agent with a comment;
    ``entry``: makes what stands under an event of a command and its tools; ``root``: what else the file must say;
    ``script``: the plugin that is the whole configuration; ``note``: what is left to the user after an installation.

    ``tolerates``: what may be in its JSON files without it ignoring them; ``settings``: its general settings in its
    directory; ``project_settings``: those below a project's root, both the weakest first; ``switches``: settings
    that turn all hooks off, each with the value that does; ``off_variables``: the same in its environment.
    """

    program: str
    project: str
    home: str
    file: str
    events: Mapping[str, str]
    entry: Callable[[str, str, str], Entry]
    second_entries: Mapping[str, str] = {}
    waits_after: tuple[str, ...] = ()
    untracked: str = ""
    variables: Mapping[str, str] = {}
    root: Mapping[str, Any] = {}
    script: str = ""
    note: str = ""
    tolerates: tuple[str, ...] = ()
    settings: tuple[str, ...] = ()
    project_settings: tuple[str, ...] = ()
    switches: Mapping[str, bool] = {}
    off_variables: tuple[str, ...] = ()

    def entries(self, name: str) -> dict[str, list[Entry]]:
        """What is wanted under each event."""
        wanted: dict[str, list[Entry]] = {}
        for event, tools in (*self.events.items(), *self.second_entries.items()):
            wanted.setdefault(event, []).append(self.entry(event, command(name, event), tools))
        for event in self.waits_after:
            hook = {"type": "command", "command": command(name, WAIT), "timeout": _WAIT_TIMEOUT_S, "asyncRewake": True}
            wanted[event].append({"hooks": [hook]})
        return wanted

    def users(self, env: Mapping[str, str]) -> str:
        """The user's own configuration."""
        return f"{self.directory(env)}/{self.file}"

    def directory(self, env: Mapping[str, str]) -> str:
        """Where the user's own files are."""
        for variable, below in self.variables.items():
            if env.get(variable, "").startswith("/"):
                return env[variable].rstrip("/") + below
        return f"{hub_process.home(env).rstrip('/')}/{self.home}"


def command(name: str, event: str) -> str:
    """What an agent hands to its shell."""
    return f"[ ! -x {_FILE} ] || exec {_FILE} {name} {event}"


def is_ours(text: object, name: str) -> bool:
    """Is this a command of ours, of whatever version?"""
    return isinstance(text, str) and f'/synapse-git/{LAUNCHER}" {name} ' in text


def _claude(_event: str, line: str, tools: str) -> Entry:
    matcher = {"matcher": tools} if tools else {}
    return {**matcher, "hooks": [{"type": "command", "command": line, "timeout": _TIMEOUT_S}]}


def _codex(event: str, line: str, tools: str) -> Entry:
    entry = _claude(event, f"sh -c '{line}'", tools)  # it takes the user's shell, which may be any
    if event in ("SessionEnd", "Interrupt"):
        entry["hooks"][0]["timeout"] = 3  # it takes no more
    return entry


def _gemini(event: str, line: str, tools: str) -> Entry:
    matcher = {"matcher": tools} if tools else {}
    hook = {"name": f"synapse-git {event}", "type": "command", "command": line, "timeout": _TIMEOUT_S * 1000}
    return {**matcher, "hooks": [hook]}


def _cursor(_event: str, line: str, tools: str) -> Entry:
    return {"command": f"sh -c '{line}'", "timeout": _TIMEOUT_S, **({"matcher": tools} if tools else {})}


def _copilot(_event: str, line: str, tools: str) -> Entry:
    return {"type": "command", "bash": line, "timeoutSec": _TIMEOUT_S, **({"matcher": tools} if tools else {})}


def _tools(before: str, after: str, *tools: str) -> dict[str, str]:
    return dict.fromkeys((before, after), "|".join(tools))


_CLAUDE = ("Edit", "MultiEdit", "Write", "NotebookEdit", "Bash", "Monitor", "PowerShell", "ExitWorktree", "mcp__.*")

_CURSOR = ("Write", "Edit", "MultiEdit", "StrReplace", "Delete", "EditNotebook", "NotebookEdit", "search_replace")

_COPILOT = ("edit", "create", "write", "str_replace_editor", "apply_patch")

CODING_AGENTS: dict[str, CodingAgent] = {
    "claude": CodingAgent(
        program="claude",
        project=".claude/settings.json",
        untracked=".claude/settings.local.json",
        home=".claude",
        file="settings.json",
        variables={"CLAUDE_CONFIG_DIR": ""},
        events=_tools("PreToolUse", "PostToolUse", *_CLAUDE)
        | {"PostToolUseFailure": "|".join(_CLAUDE)}
        | dict.fromkeys(("PostToolBatch", "SessionStart", "UserPromptSubmit", "Stop", "SessionEnd", "SubagentStop"), "")
        | dict.fromkeys(("StopFailure", "Notification"), ""),
        waits_after=("Stop", "StopFailure"),
        entry=_claude,
        tolerates=(BYTE_ORDER_MARK,),
        settings=("settings.json",),
        project_settings=(".claude/settings.json", ".claude/settings.local.json"),
        switches={"disableAllHooks": True},
        off_variables=("CLAUDE_CODE_SIMPLE", "CLAUDE_CODE_SAFE_MODE"),
    ),
    "codex": CodingAgent(
        program="codex",
        project=".codex/hooks.json",
        home=".codex",
        file="hooks.json",
        variables={"CODEX_HOME": ""},
        events=_tools("PreToolUse", "PostToolUse", "apply_patch", "Edit", "Write", "Bash")
        | dict.fromkeys(("SessionStart", "Stop", "SubagentStop", "SessionEnd", "Interrupt", "UserPromptSubmit"), ""),
        # Codex would skip a changed entry, and so check no edit, until its user has trusted it again.
        second_entries=_tools("PreToolUse", "PostToolUse", "mcp__.*"),
        entry=_codex,
        settings=("config.toml",),
        project_settings=(".codex/config.toml",),
        switches={"features.hooks": False, "features.codex_hooks": False},
        note="In its sandbox Codex cannot commit or use `synapse-git`, unless its config.toml lists the repository's "
        ".git in writable_roots under [sandbox_workspace_write]. The hooks work either way.",
    ),
    "gemini": CodingAgent(
        program="gemini",
        project=".gemini/settings.json",
        home=".gemini",
        file="settings.json",
        variables={"GEMINI_CLI_HOME": "/.gemini"},
        events=_tools("BeforeTool", "AfterTool", "write_file", "replace", "run_shell_command", "mcp_.*")
        | dict.fromkeys(("SessionStart", "BeforeAgent", "AfterAgent", "SessionEnd"), ""),
        entry=_gemini,
        tolerates=(COMMENTS,),
        settings=("settings.json",),
        project_settings=(".gemini/settings.json",),
        switches={"hooksConfig.enabled": False},
    ),
    "cursor": CodingAgent(
        program="cursor",
        project=".cursor/hooks.json",
        home=".cursor",
        file="hooks.json",
        events=_tools("preToolUse", "postToolUse", *_CURSOR, "Shell", "MCP:.*")
        | {"postToolUseFailure": "Shell"}
        | dict.fromkeys(("sessionStart", "beforeSubmitPrompt", "stop", "sessionEnd"), ""),
        entry=_cursor,
        tolerates=(BYTE_ORDER_MARK, COMMENTS, TRAILING_COMMAS),  # not known, so no warning is given
        root={"version": 1},
    ),
    "copilot": CodingAgent(
        program="copilot",
        project=".github/hooks/synapse-git.json",
        home=".copilot",
        file="hooks/synapse-git.json",
        variables={"COPILOT_HOME": ""},
        events=_tools("preToolUse", "postToolUse", *_COPILOT, "bash")
        | {"postToolUseFailure": "bash"}
        | dict.fromkeys(("sessionStart", "userPromptSubmitted", "agentStop", "sessionEnd", "subagentStop"), ""),
        entry=_copilot,
        settings=("config.json", "settings.json"),
        project_settings=(".github/copilot/settings.json", ".github/copilot/settings.local.json"),
        switches={"disableAllHooks": True},
        root={"version": 1},
    ),
    "opencode": CodingAgent(
        program="opencode",
        project=".opencode/plugins/synapse-git.js",
        home=".config/opencode",
        file="plugins/synapse-git.js",
        variables={"OPENCODE_CONFIG_DIR": "", "XDG_CONFIG_HOME": "/opencode"},
        events={},
        entry=_claude,
        script="opencode_plugin.js",
        off_variables=("OPENCODE_PURE",),
    ),
}
