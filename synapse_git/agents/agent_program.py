"""`AgentProgram`: what the commands and installers know about one coding agent.

Agents' commands import this module. Its annotations are not postponed, since `NamedTuple` would compile each of them.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple, Protocol

from synapse_git.base import hub_process

# The timeout of a hook. It is long enough for a hub that has to be started first.
TIMEOUT_S = 10
# What people have in JSON files beside JSON.
BYTE_ORDER_MARK, COMMENTS, TRAILING_COMMAS = "the byte order mark", "comments", "trailing commas"

Entry = dict[str, Any]


class Settings(Protocol):
    """An agent's settings files, read as the agent reads them. Each list has the weakest file first."""

    user_files: list[str]
    managed_files: list[str]
    all_files: list[str]

    def effective(self, files: Sequence[str], *keys: str) -> tuple[str, Any]:
        """The strongest of ``files`` that sets the nested key, and its value; '' and None if none does."""

    def our_entries(self, path: str) -> list[tuple[str, int, Entry]]:
        """Our entries in the hooks file at ``path``, each after its event and its index under that event."""


class ChildCommand(NamedTuple):
    """A command that the agent's program has started, and that no hook has announced.

    ``line``: the arguments of the program's child process. ``variables``: the names in the environments that it and
    the processes below it were started with. ``is_idle``: the session is between turns, and has no open call.
    """

    line: Sequence[str]
    variables: set[str]
    is_idle: bool

    def has_script_with(self, *parts: str) -> bool:
        """Is it a shell whose script has all of ``parts``?"""
        script = " ".join(self.line)
        return "-c" in self.line and all(part in script for part in parts)


class NewerEvent(NamedTuple):
    """A hook event that the agent knows ``since`` this version.

    ``without``: what goes wrong without it, as a clause. ``is_gap``: that leaves work unprotected.
    """

    since: tuple[int, ...]
    without: str
    is_gap: bool = False


def command_group(_event: str, command: str, tools: str) -> Entry:
    """Make an entry in the form that most agents read: a matcher and a list of hooks."""
    return {**matcher(tools), "hooks": [{"type": "command", "command": command, "timeout": TIMEOUT_S}]}


def matcher(tools: str) -> Entry:
    """The member that limits an entry to ``tools``. An entry for all tools has none."""
    return {"matcher": tools} if tools else {}


class AgentProgram(NamedTuple):
    """One coding agent. Its payloads, and its habits during a session, are in its dialect in the hub."""

    # The name of its two modules and of its program on PATH. Its sessions are called NAME-1, NAME-2 and so on.
    name: str
    # What its makers call it.
    title: str

    # ---- where its hooks are installed ----

    # Its directory below the user's home, and the hooks file in there.
    home: str
    file: str
    # The hooks file below a project's root, and the same for one user only, if it has one.
    project: str
    untracked: str = ""
    # The variables that move `home`, the strongest first, each with what follows its value in the path.
    home_variables: Mapping[str, str] = {}

    # ---- what is installed ----

    # The events that we want, each with a pattern for its tools; '' for all.
    events: Mapping[str, str] = {}
    # Those of `events` that are left out for an older version of the agent, which would complain about them.
    newer_events: Mapping[str, NewerEvent] = {}
    # More tools for some events, in an entry of their own.
    second_entries: Mapping[str, str] = {}
    # After these events a hook waits in the background, to wake the agent with a comment.
    waits_after: tuple[str, ...] = ()
    # Makes an entry from an event, our command and the pattern for its tools.
    entry: Callable[[str, str, str], Entry] = command_group
    # Other members that the hooks file must have.
    root: Mapping[str, Any] = {}
    # Members that the agent adds to that file by itself. They are no reason to keep it when our hooks go.
    stamps: tuple[str, ...] = ()
    # A script in `synapse_hooks.agents` that is installed instead of entries.
    script: str = ""
    # Can it load the hooks from the plugin that `agents plugin-path` makes?
    takes_plugin: bool = False
    # What the user is told after any installation, and after one in a project.
    note: str = ""
    project_note: str = ""

    # ---- what keeps installed hooks from running ----

    # What its JSON files may have without being ignored.
    tolerates: tuple[str, ...] = ()
    # True if that limits only its hooks file, and not its settings.
    lenient_settings: bool = False
    # Its settings files, the weakest first: in `home`, in a project, and the administrator's, as wildcards.
    settings: tuple[str, ...] = ()
    project_settings: tuple[str, ...] = ()
    managed_settings: tuple[str, ...] = ()
    # The settings that turn all hooks off, each with the value that does, and the variables that do.
    switches: Mapping[str, bool] = {}
    switches_in_hooks_file: bool = False
    off_variables: tuple[str, ...] = ()
    # Given its settings and a hooks file, returns any other reason why the hooks do not run, or ''.
    why_off: Callable[[Settings, str], str] | None = None
    # If it skips hooks until the user trusts them: the file in `home` that records the trust, and the key in it.
    trust_file: str = ""
    trust_key: str = ""

    # ---- its shell ----

    # The variables that hold the session's id, and others that show that it runs a command.
    # Each begins with `name` in upper case, by which a command knows which programs to import.
    session_variables: tuple[str, ...] = ()
    marker_variables: tuple[str, ...] = ()
    # Does a subagent's shell have the subagent's own id in `session_variables`?
    subagents_have_session_ids: bool = False
    # Recognises a command that the person has typed after `!`. Hooks and MCP servers are its children too.
    is_typed: Callable[[ChildCommand], bool] | None = None
    # Does it keep Git from running hook files?
    disables_git_hooks: bool = False

    # ---- what it offers to the person ----

    # The command that resumes {session} with {prompt}.
    resume: str = ""
    # The arguments that queue {prompt} for the running {session}.
    queue: tuple[str, ...] = ()
    # Its position in lists of agents.
    rank: int = 100

    def users(self, env: Mapping[str, str]) -> str:
        """The path of the user's own hooks file."""
        return f"{self.directory(env)}/{self.file}"

    def directory(self, env: Mapping[str, str]) -> str:
        """The directory of the user's own files."""
        for variable, below in self.home_variables.items():
            if env.get(variable, "").startswith("/"):
                return env[variable].rstrip("/") + below
        return f"{hub_process.home(env).rstrip('/')}/{self.home}"
