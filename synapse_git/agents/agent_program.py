"""`AgentProgram`: what the commands and installers know about one coding agent, such as Claude Code or Codex.

Commands that agents run import this module, so it must load quickly.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple, Protocol

from synapse_git.base import hub_process

# The timeout of a hook. It is long enough for a hub that has to be started first.
TIMEOUT_S = 10
# Things that users have in their JSON files, although strict JSON forbids them.
BYTE_ORDER_MARK, COMMENTS, TRAILING_COMMAS = "the byte order mark", "comments", "trailing commas"

# One item of the list that a hooks file has for an event. It names the command to run.
Entry = dict[str, Any]


class Settings(Protocol):
    """An agent's settings files, read as the agent reads them. In each list, later files override earlier ones."""

    user_files: list[str]
    managed_files: list[str]
    all_files: list[str]

    def effective(self, files: Sequence[str], *keys: str) -> tuple[str, Any]:
        """Return the last of ``files`` that sets the nested key, and its value. Return '' and None if none does."""

    def our_entries(self, path: str) -> list[tuple[str, int, Entry]]:
        """Return the event, the index under that event, and the entry of each of our hooks in the file ``path``."""


class ChildCommand(NamedTuple):
    """A command that the agent's program has started, and that no hook has announced.

    Attributes:
        line: the arguments of the program's child process.
        variables: the names of the environment variables with which that child and its descendants were started.
        is_idle: the session is not working on a prompt, and has no open tool call.
    """

    line: Sequence[str]
    variables: set[str]
    is_idle: bool

    def has_script_with(self, *parts: str) -> bool:
        """Return true if the command is a shell whose ``-c`` script contains all of ``parts``."""
        script = " ".join(self.line)
        return "-c" in self.line and all(part in script for part in parts)


class NewerEvent(NamedTuple):
    """A hook event that only newer versions of the agent support.

    Attributes:
        since: the first version that supports the event.
        without: a clause for messages, which says what goes wrong without the event.
        is_gap: true if uncommitted changes are unprotected without the event.
    """

    since: tuple[int, ...]
    without: str
    is_gap: bool = False


def command_group(_event: str, command: str, tools: str) -> Entry:
    """Make an entry in the form that most agents read: a matcher and a list of hooks."""
    return {**matcher(tools), "hooks": [{"type": "command", "command": command, "timeout": TIMEOUT_S}]}


def matcher(tools: str) -> Entry:
    """Return the JSON member that limits an entry to ``tools``. An entry for all tools has no such member."""
    return {"matcher": tools} if tools else {}


class AgentProgram(NamedTuple):
    """The description of one coding agent.

    The format of its hook payloads, and its behaviour during a session, are described by its "dialect" in the hub.
    """

    # The name of the agent's program on PATH, and of our two modules for it (its description and its dialect). Its
    # sessions are called NAME-1, NAME-2 and so on.
    name: str
    # The product name, for display.
    title: str

    # ---- where its hooks are installed ----

    # The agent's directory below the user's home, and the hooks file in that directory.
    home: str
    file: str
    # The hooks file relative to a project's root. `untracked` is a variant for one user only, if the agent has one.
    project: str
    untracked: str = ""
    # The environment variables that override `home`, in order of precedence. Each maps to the suffix to append to its
    # value.
    home_variables: Mapping[str, str] = {}

    # ---- what is installed ----

    # The events that we hook, each with a pattern for the tools that it applies to. The pattern '' means all tools.
    events: Mapping[str, str] = {}
    # The `events` that are not installed for an older version of the agent, which would complain about them.
    newer_events: Mapping[str, NewerEvent] = {}
    # For some events, a pattern for further tools, which is installed as a second entry.
    second_entries: Mapping[str, str] = {}
    # After these events, a hook waits in the background, so that it can wake the agent with a comment from the user.
    waits_after: tuple[str, ...] = ()
    # Makes an entry from an event, our command and the pattern for its tools.
    entry: Callable[[str, str, str], Entry] = command_group
    # Other top-level members that the hooks file must have.
    root: Mapping[str, Any] = {}
    # Members that the agent itself adds to the hooks file. They are no reason to keep the file once our hooks are
    # removed.
    stamps: tuple[str, ...] = ()
    # A script in `synapse_hooks.agents` that is installed instead of entries.
    script: str = ""
    # True if the agent can load the hooks from the plugin that `agents plugin-path` makes.
    takes_plugin: bool = False
    # Notes to show the user: `note` after any installation, and `project_note` after an installation in a project.
    note: str = ""
    project_note: str = ""

    # ---- what keeps installed hooks from running ----

    # The deviations from strict JSON, such as `COMMENTS`, that the agent accepts. It ignores a file with any other.
    tolerates: tuple[str, ...] = ()
    # True if `tolerates` restricts only the hooks file, and not the agent's settings files.
    lenient_settings: bool = False
    # The agent's settings files in `home`, in a project, and of the administrator (as wildcards). Later files override
    # earlier ones.
    settings: tuple[str, ...] = ()
    project_settings: tuple[str, ...] = ()
    managed_settings: tuple[str, ...] = ()
    # Maps each setting that can turn all hooks off to the value that does so.
    switches: Mapping[str, bool] = {}
    # True if the agent reads `switches` from the hooks file too, where they override its settings files.
    switches_in_hooks_file: bool = False
    # The environment variables that turn all hooks off.
    off_variables: tuple[str, ...] = ()
    # Given the agent's settings and a hooks file, returns any other reason why the hooks do not run, or ''.
    why_off: Callable[[Settings, str], str] | None = None
    # For an agent that skips hooks until the user trusts them: the file in `home` that records the trust, and its key.
    trust_file: str = ""
    trust_key: str = ""
    # True if only a project's hooks need that trust, and not those in the user's own file.
    trusts_users_hooks: bool = False

    # ---- its shell ----

    # `session_variables` hold the session's id. `marker_variables` only show that this agent runs the command. Each
    # variable begins with `name` in upper case, so a command can tell from its environment which descriptions to
    # import.
    session_variables: tuple[str, ...] = ()
    marker_variables: tuple[str, ...] = ()
    # True if a subagent's shell has the subagent's own id in `session_variables`.
    subagents_have_session_ids: bool = False
    # Returns true for a command that the user has typed after `!`. It must reject hooks and MCP servers, which are
    # children of the agent's program too.
    is_typed: Callable[[ChildCommand], bool] | None = None
    # True if the agent keeps Git from running hook files.
    disables_git_hooks: bool = False

    # ---- what it offers to the user ----

    # The command that resumes {session} with {prompt}.
    resume: str = ""
    # The arguments that queue {prompt} for the running {session}.
    queue: tuple[str, ...] = ()
    # The agent's position in lists of agents.
    rank: int = 100

    def users(self, env: Mapping[str, str]) -> str:
        """Return the path of the user's own hooks file."""
        return f"{self.directory(env)}/{self.file}"

    def directory(self, env: Mapping[str, str]) -> str:
        """Return the directory in which the agent keeps the user's own files."""
        for variable, below in self.home_variables.items():
            if env.get(variable, "").startswith("/"):
                return env[variable].rstrip("/") + below
        return f"{hub_process.home(env).rstrip('/')}/{self.home}"
