"""Simulate running tool calls, built from real command lines and patches, and ask who changed a file."""

import os

from synapse_git.history.attribution import lock_writers
from synapse_git.history.attribution.evidence import PastWrite
from synapse_git.history.attribution.file_writers import Call, ChangedWorktree, ObservedChange
from synapse_git.history.attribution.inquiry import Inquiry
from synapse_git.history.lines import line_matching
from synapse_hub.guard.calls.intent import patch_context
from synapse_hub.guard.calls.intent.call_intent import read_intent
from synapse_hub.guard.calls.intent.call_scopes import NearbyWorktrees
from synapse_hub.guard.calls.intent.call_steps import steps_of
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment

BEGAN = 100.0
NOW = 150.0
OLD = "link = Mailer(host=host, port=port)\n"
NEW = "link = Mailer(\n    host=host,\n    port=port,\n    timeout=9,\n)\n"


class OpenCalls:
    """The running calls of the agents claude-1, claude-2, … in a directory with the file ``app.py``."""

    def __init__(self, directory):
        (directory / "app.py").write_text(OLD)
        (directory / ".git").mkdir()
        self._root = str(directory)
        self._calls = []

    def begin(self, given):
        """Start the next agent's call. ``given`` is a command line, or the arguments of a patch for ``app.py``."""
        agent, roots = f"claude-{len(self._calls) + 1}", [self._root]
        event = AgentEvent("claude", Moment.BEFORE, agent, self._root, edits=("app.py",))
        if isinstance(given, str):
            event = event._replace(edits=(), command=given)
        intent = read_intent(event)
        steps = steps_of(intent, given, NearbyWorktrees(roots, roots, roots))
        named = tuple(map(os.fsencode, intent.named))
        lacks_context = patch_context.is_missing(intent, given)
        call = Call(agent, agent, BEGAN, intent.reason, named, intent.writes, steps=steps, lacks_context=lacks_context)
        self._calls.append(call)
        return call

    def changed(self, path="app.py", **facts):
        """Return an `ObservedChange` of ``path``, with the fields in ``facts`` overridden."""
        changed = ObservedChange(
            f"{self._root}/{path}", True, NOW, NOW, 0.0, worktree=ChangedWorktree(self._root), spans=list
        )
        return changed._replace(**facts)

    def writers(self, path="app.py", old=OLD, new=NEW, **facts):
        """Return the writers to whom the change of ``path`` from ``old`` to ``new`` is attributed."""
        changed = self.changed(path, **facts)
        inquiry = Inquiry(changed, self._calls, [], lambda *_: PastWrite.NOTHING)
        findings = [inquiry.whole()]
        if inquiry.needs_text:
            shares = inquiry.shares(line_matching.split(old.encode()), line_matching.split(new.encode()))
            findings = [finding for finding, _ in shares]
        return [lock_writers.credited(inquiry.cause(finding), changed, self._calls).writer for finding in findings]

    def names(self, path="app.py", **facts):
        return [writer.name for writer in self.writers(path, **facts)]
