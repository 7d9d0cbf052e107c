"""For each coding agent: how to install it, how to point it at our fake model, and its tools' names."""

import json
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from tests.hooks.agents.codex_trust import TRUSTED
from tests.real_agents.model import Call
from tests.support.box import PROGRAMS as OURS
from tests.support.box import Box

Edit = Callable[[str, str, str], list[Call]]


class Chat(NamedTuple):
    """How to run an agent interactively in a terminal.

    Attributes:
        ready: Text that the agent shows once it accepts prompts.
        queues: tmux's name of the key that queues a prompt. It is '' if a queued prompt cannot be told from a typed
            one.
    """

    arguments: Sequence[str]
    ready: str
    queues: str = "Enter"


class Program(NamedTuple):
    """How to install, configure and drive one coding agent.

    Attributes:
        hooks: The agent's name in `agents install`.
        package: Its npm package.
        path: Its executable, relative to node_modules.
        edit: Builds the tool calls that replace a text in a file.
        shell: Builds the tool call that runs a command.
        arguments: Its command-line arguments. The prompt is appended to them.
        env: Its environment variables. @URL@ stands for the fake model's address, and @REPO@ for the repository.
        files: Its settings files, relative to the home directory, with the same placeholders.
        helper: Builds the tool calls that make a subagent work on a prompt.
        chat: Set only for agents in which `undo` can be typed as a prompt.
    """

    hooks: str
    package: str
    path: str
    edit: Edit
    shell: Callable[[str], Call]
    arguments: Sequence[str]
    env: Mapping[str, str] = {}
    files: Mapping[str, str] = {}
    helper: Callable[[str], list[Call]] | None = None
    chat: Chat | None = None

    def configure(self, box: Box, url: str) -> dict[str, str]:
        """Write its settings for the model at ``url``, and return its variables."""

        def filled(text: str) -> str:
            return text.replace("@URL@", url).replace("@REPO@", str(box.cwd))

        for name, text in self.files.items():
            box.write(name, filled(text), cwd=box.home)
        # A login shell resets PATH.
        box.write(".profile", f'PATH="{OURS}:$PATH"\n', cwd=box.home)
        return {name: filled(value) for name, value in self.env.items()}


def _patch(path: str, old: str, new: str) -> str:
    return f"*** Begin Patch\n*** Update File: {path}\n@@\n-{old}\n+{new}\n*** End Patch\n"


def _reading(reader: str, tool: str, names: str) -> Edit:
    """Build the ``edit`` function for an agent that must read a file before it changes it.

    ``names`` lists the tool's parameters for the path, the old text and the new text.
    """
    path_name, old_name, new_name = names.split()

    def edit(path: str, old: str, new: str) -> list[Call]:
        return [Call(reader, {path_name: path}), Call(tool, {path_name: path, old_name: old, new_name: new})]

    return edit


def _in_code(tool: str, given: Any) -> Call:
    return Call("exec", f"text(await tools.{tool}({json.dumps(given)}));")


_TRUSTED = TRUSTED | {"user_prompt_submit:0": "0b3fabec24378a263d11c6c02be6865d61fe867b20275a217ab5905833f38d5b"}
_CODEX = """\
model = "@MODEL@"
model_provider = "local"
approval_policy = "never"
check_for_update_on_startup = false
[notice.model_migrations]
"gpt-5.5" = "gpt-6-sol"
[analytics]
enabled = false
[model_providers.local]
name = "local"
base_url = "@URL@/v1"
wire_api = "responses"
env_key = "KEY"
[projects."@REPO@"]
trust_level = "trusted"
""" + "".join(
    f'[hooks.state."@REPO@/.codex/hooks.json:{event}:0"]\ntrusted_hash = "sha256:{known}"\n'
    for event, known in _TRUSTED.items()
)


def _codex(model: str, edit: Edit, shell: Callable[[str], Call], helper: Callable[[str], list[Call]] | None) -> Program:
    return Program(
        hooks="codex",
        package="@openai/codex@0.183.0",
        path=".bin/codex",
        edit=edit,
        shell=shell,
        helper=helper,
        arguments=["exec", "--sandbox", "danger-full-access"],
        chat=Chat(["--sandbox", "danger-full-access"], "Ask Codex", queues="Tab"),
        env={"KEY": "none"},
        files={".codex/config.toml": _CODEX.replace("@MODEL@", model)},
    )


def _codex_helper(prompt: str) -> list[Call]:
    task = {"task_name": "helper", "message": prompt, "fork_turns": "none"}
    return [
        Call("spawn_agent", task, group="collaboration"),
        Call("wait_agent", {"timeout_ms": 30000}, group="collaboration"),
    ]


def _opencode(model: str) -> dict[str, str]:
    options = {"baseURL": "@URL@/v1", "apiKey": "none"}
    provider = {"npm": "@ai-sdk/openai-compatible", "options": options, "models": {model: {"tool_call": True}}}
    settings = {"autoupdate": False, "share": "disabled", "provider": {"local": provider}}
    settings |= {"model": f"local/{model}", "small_model": f"local/{model}"}
    # If there are plugins, OpenCode fetches a package of its own, and without a network it waits a long time.
    return {".config/opencode/opencode.json": json.dumps(settings), ".npmrc": "registry=@URL@/\nfetch-retries=0\n"}


_OPENCODE = Program(
    hooks="opencode",
    package="opencode-linux-x64@1.19.6",
    path="opencode-linux-x64/bin/opencode",
    edit=_reading("read", "edit", "filePath oldString newString"),
    shell=lambda command: Call("bash", {"command": command, "description": "run it"}),
    helper=lambda prompt: [Call("task", {"description": "help", "prompt": prompt, "subagent_type": "general"})],
    arguments=["run"],
    env={"OPENCODE_DISABLE_AUTOUPDATE": "1", "OPENCODE_DISABLE_MODELS_FETCH": "1"},
    files=_opencode("local"),
)
_GEMINI = {
    "security": {"auth": {"selectedType": "gemini-api-key"}},
    "general": {"enableAutoUpdate": False},
    "privacy": {"usageStatisticsEnabled": False},
}
_QWEN = _GEMINI | {
    # Qwen Code runs a project's hooks only in a trusted folder, or after the user has approved them in its terminal.
    "security": {"auth": {"selectedType": "openai"}, "folderTrust": {"enabled": True}},
    # Its request for a suggested next prompt would be taken for the start of a turn.
    "ui": {"enableFollowupSuggestions": False},
}
_COPILOT = Program(
    hooks="copilot",
    package="@github/copilot-linux-x64@1.0.102",
    path="@github/copilot-linux-x64/copilot",
    edit=lambda path, old, new: [Call("edit", {"path": path, "old_str": old, "new_str": new})],
    shell=lambda command: Call("bash", {"command": command, "description": "run it"}),
    helper=lambda prompt: [
        Call(
            "task",
            {
                "description": "help",
                "prompt": prompt,
                "agent_type": "general-purpose",
                "name": "helper",
                "mode": "sync",
            },
        )
    ],
    arguments=["--allow-all-tools", "--allow-all-paths", "--trust-folder", "-p"],
    env={
        "COPILOT_PROVIDER_BASE_URL": "@URL@/v1",
        "COPILOT_PROVIDER_API_KEY": "none",
        "COPILOT_MODEL": "gpt-4.1",
        "COPILOT_OFFLINE": "true",
        "COPILOT_AUTO_UPDATE": "false",
    },
)

_GROK = """\
cli.auto_update = false
features = { telemetry = false, remote_fetch = false }
models.default = "local"
[model.local]
model = "local"
base_url = "@URL@/v1"
env_key = "KEY"
context_window = 200000
"""
_CLAUDE = {
    "hasCompletedOnboarding": True,
    "customApiKeyResponses": {"approved": ["none"]},
    "projects": {"@REPO@": {"hasTrustDialogAccepted": True}},
}
_PI_PROVIDER = {"api": "openai-completions", "baseUrl": "@URL@/v1", "apiKey": "none", "models": [{"id": "local"}]}

# A model's name decides which tools an agent gives it.
PROGRAMS: dict[str, Program] = {
    "claude": Program(
        hooks="claude",
        package="@anthropic-ai/claude-code-linux-x64@2.1.362",
        path="@anthropic-ai/claude-code-linux-x64/claude",
        edit=_reading("Read", "Edit", "file_path old_string new_string"),
        shell=lambda command: Call("Bash", {"command": command, "description": "run it"}),
        helper=lambda prompt: [
            Call("Agent", {"description": "help", "prompt": prompt, "subagent_type": "general-purpose"}),
            Call("Bash", {"command": "sleep 4", "description": "it works in the background"}),
        ],
        arguments=["--permission-mode", "acceptEdits", "--allowedTools", "Bash,Edit,Read,Agent", "-p"],
        chat=Chat(["--permission-mode", "acceptEdits", "--allowedTools", "Bash"], "accept edits"),
        files={".claude.json": json.dumps(_CLAUDE)},
        env={
            "ANTHROPIC_API_KEY": "none",
            "ANTHROPIC_BASE_URL": "@URL@",
            "CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC": "1",
            "DISABLE_AUTOUPDATER": "1",
        },
    ),
    "codex": _codex(
        "gpt-5.5",
        lambda path, old, new: [Call("apply_patch", _patch(path, old, new))],
        lambda command: Call("exec_command", {"cmd": command}),
        None,
    ),
    "codex in code": _codex(
        "gpt-6.3-astra",
        lambda path, old, new: [_in_code("apply_patch", _patch(path, old, new))],
        lambda command: _in_code("exec_command", {"cmd": command}),
        _codex_helper,
    ),
    "gemini": Program(
        hooks="gemini",
        package="@google/gemini-cli@0.72.0",
        path=".bin/gemini",
        edit=lambda path, old, new: [
            Call("replace", {"file_path": path, "old_string": old, "new_string": new, "instruction": "change it"})
        ],
        shell=lambda command: Call("run_shell_command", {"command": command, "description": "run it"}),
        helper=lambda prompt: [Call("invoke_agent", {"agent_name": "generalist", "prompt": prompt})],
        arguments=["--yolo", "-m", "gemini-2.5-pro", "-p"],
        chat=Chat(["--yolo", "-m", "gemini-2.5-pro"], "Type your message"),
        env={"GEMINI_API_KEY": "none", "GOOGLE_GEMINI_BASE_URL": "@URL@", "GEMINI_CLI_TRUST_WORKSPACE": "true"},
        files={".gemini/settings.json": json.dumps(_GEMINI)},
    ),
    "copilot": _COPILOT,
    "copilot, GPT": _COPILOT._replace(
        edit=lambda path, old, new: [Call("apply_patch", _patch(path, old, new))],
        env={**_COPILOT.env, "COPILOT_MODEL": "gpt-5.5", "COPILOT_PROVIDER_WIRE_API": "responses"},
    ),
    "opencode": _OPENCODE,
    "opencode, GPT": _OPENCODE._replace(
        edit=lambda path, old, new: [Call("apply_patch", {"patchText": _patch(path, old, new)})],
        files=_opencode("gpt-5.5"),
    ),
    "opencode 2": _OPENCODE._replace(
        package="@opencode/cli-linux-x64@2.8.1",
        path="@opencode/cli-linux-x64/bin/opencode",
        edit=lambda path, old, new: [Call("edit", {"path": path, "oldString": old, "newString": new})],
        shell=lambda command: Call("shell", {"command": command}),
        helper=lambda prompt: [Call("subagent", {"description": "help", "prompt": prompt, "agent": "general"})],
        arguments=["run", "--standalone", "--auto"],
    ),
    "grok": Program(
        hooks="grok",
        package="@xai-official/grok-linux-x64@1.0.41",
        path="@xai-official/grok-linux-x64/bin/grok",
        edit=lambda path, old, new: [
            Call("read_file", {"target_file": path}),
            Call("search_replace", {"file_path": path, "old_string": old, "new_string": new}),
        ],
        shell=lambda command: Call("run_terminal_command", {"command": command, "description": "run it"}),
        helper=lambda prompt: [Call("spawn_subagent", {"description": "help", "prompt": prompt, "background": False})],
        arguments=["--trust", "--always-approve", "--disable-web-search", "-p"],
        env={"KEY": "none", "GROK_TELEMETRY_ENABLED": "0"},
        files={".grok/config.toml": _GROK},
    ),
    "pi": Program(
        hooks="pi",
        package="@earendil-works/pi-coding-agent@1.12.0",
        path=".bin/pi",
        edit=lambda path, old, new: [Call("edit", {"path": path, "edits": [{"oldText": old, "newText": new}]})],
        shell=lambda command: Call("bash", {"command": command}),
        arguments=["--approve", "--provider", "local", "--model", "local", "-p"],
        chat=Chat(["--approve", "--provider", "local", "--model", "local"], "local", queues="M-Enter"),
        env={"PI_OFFLINE": "1", "PI_TELEMETRY": "0"},
        files={".pi/agent/models.json": json.dumps({"providers": {"local": _PI_PROVIDER}})},
    ),
    "qwen": Program(
        hooks="qwen",
        package="@qwen-code/qwen-code@0.35.1",
        path=".bin/qwen",
        edit=_reading("read_file", "edit", "file_path old_string new_string"),
        shell=lambda command: Call("run_shell_command", {"command": command}),
        helper=lambda prompt: [Call("agent", {"description": "help", "prompt": prompt, "run_in_background": False})],
        arguments=["--yolo", "-p"],
        chat=Chat(["--yolo"], "Type your message", queues=""),
        env={"OPENAI_API_KEY": "none", "OPENAI_BASE_URL": "@URL@/v1", "OPENAI_MODEL": "local"},
        files={
            ".qwen/settings.json": json.dumps(_QWEN),
            ".qwen/trustedFolders.json": '{"@REPO@": "TRUST_FOLDER"}',
        },
    ),
}
