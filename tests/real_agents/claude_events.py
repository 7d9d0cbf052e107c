"""``python -m tests.real_agents.claude_events``: fail if Claude Code's newest SDK lists a hook event that is new to us.

A new event often means a new way to run a command or to begin a turn, which the guard would miss without a word.
Read its description in the SDK's ``sdk.d.ts``. Then install a hook for it, or add it to `NOT_NEEDED` with the reason.
"""

import re
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from synapse_git.agents.programs.claude import PROGRAM

_PACKAGE = "@anthropic-ai/claude-agent-sdk@latest"
_LIST = re.compile(r"\bconst HOOK_EVENTS\b[^\[;]*\[([^\]]*)\]")

NOT_NEEDED = {
    "UserPromptExpansion": "the commands in the expanded text have an event of their own",
    "SubagentStart": "a subagent becomes known with its first call",
    "TeammateIdle": "Stop or SubagentStop reports the same",
    "PreCompact": "SessionStart follows a compaction",
    "PostCompact": "SessionStart follows a compaction",
    "PermissionRequest": "Notification reports the question",
    "PermissionDenied": "PostToolBatch ends the call",
    "Elicitation": "Notification reports the question",
    "ElicitationResult": "the next hook shows that the question is over",
    "WorktreeCreate": "a hook would replace Claude Code's own way to make a worktree",
    "WorktreeRemove": "it belongs to WorktreeCreate, and ExitWorktree is checked as a tool",
    "CwdChanged": "each payload names the directory",
    "DirectoryAdded": "each call is judged by the checkout that it names",
    "FileChanged": "the hub watches the files itself",
    "Setup": "it changes no file and begins no turn",
    "PreModelSwitch": "it changes no file and begins no turn",
    "PostModelSwitch": "it changes no file and begins no turn",
    "TaskCreated": "it changes no file and begins no turn",
    "TaskCompleted": "it changes no file and begins no turn",
    "ConfigChange": "it changes no file and begins no turn",
    "InstructionsLoaded": "it changes no file and begins no turn",
    "MessageDisplay": "it changes no file and begins no turn",
}


def unclassified(declarations: str) -> list[str]:
    """List the events in the text of ``sdk.d.ts`` that we neither hook nor have ruled out.

    Raises:
        ValueError: the text has no list of events, so nothing could be checked.
    """
    found = _LIST.search(declarations)
    events = re.findall(r"\w+", found[1]) if found else []
    if "PreToolUse" not in events:
        raise ValueError("the SDK no longer lists its hook events in HOOK_EVENTS")
    return [event for event in events if event not in PROGRAM.events and event not in NOT_NEEDED]


def fetch_declarations() -> str:
    """Download the SDK and read its type declarations. None of its code runs."""
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["npm", "pack", "--silent", "--ignore-scripts", _PACKAGE], cwd=folder, check=True)
        (package,) = Path(folder).glob("*.tgz")
        with tarfile.open(package) as archive:
            return archive.extractfile("package/sdk.d.ts").read().decode()


def main() -> int:
    events = unclassified(fetch_declarations())
    for event in events:
        print(f"Claude Code has the new hook event {event}. Classify it in {__file__}", file=sys.stderr)
    return int(bool(events))


if __name__ == "__main__":
    sys.exit(main())
