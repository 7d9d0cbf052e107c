"""Prepare one joint commit for agents whose changes depend on each other, so that neither can commit first.

Each agent has left a `CommitRequest` with a message and flags. These functions check that a request is still up to
date, and combine the requests into one message and one set of options.
"""

import math
import re
from collections.abc import Iterator, Mapping, Sequence

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.changes.commit.committing import Part
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.client.commit_requests import CommitRequest, RequestedCommit
from synapse_git.history.lines import extensions, line_matching
from synapse_git.history.storage.store import FileSet

_TRAILER = re.compile(r"[\w-]+: \S.*")
# How many history entries of a file to search for the agent that wrote it first.
_MAX_ENTRIES = 200


def sources(work: CheckoutChanges, agent: str) -> frozenset[str]:
    """Return the names of the writers from whom ``agent`` has received uncommitted changes.

    A handoff or the command `adopt` gives an agent lines without writing to any file.
    """
    recorded = work.store.files(work.worktree, FileSet.NOT_IGNORED)
    source_names: set[str] = set()
    for file in work.files():
        if file.path not in recorded or not any(map(written_by(agent), file.owners)):
            continue
        for writer in recorded[file.path].ownership.owners:
            # `passed_to` marks lines that were handed over with a task, and that still carry the earlier writer's name.
            # `inherited` and `adopted_from` say where the lines that the agent has taken over came from.
            if writer.passed_to:
                source_names.add(writer.name)
            elif written_by(agent)(writer):
                source_names.update(filter(None, (writer.inherited, *writer.adopted_from)))
    return frozenset(source_names)


def has_new_lines(work: CheckoutChanges, request: CommitRequest) -> bool:
    """Return true if the agent has written or received changes since its request, which its message may not cover."""
    is_own = written_by(request.agent)
    # `request.terms` holds what the agent asked for, and `at` is the time of the request.
    for stored in work.store.entries_naming(request.agent, request.terms.at, math.inf):
        entry = stored.entry
        # It is no edit if Git only moved lines, if the entry only adds a delayed copy of an earlier change, or if a
        # commit's hooks made the change.
        is_edit = not (entry.moved or entry.late or entry.by_hooks)
        if stored.worktree == work.worktree and is_edit and is_own(entry.writer) and work.file(stored.path):
            return True
    return not sources(work, request.agent) <= request.terms.sources


def in_writing_order(
    env: Mapping[str, str], work: CheckoutChanges, requests: Sequence[CommitRequest]
) -> list[CommitRequest]:
    """Sort ``requests`` by when each agent began to write the files that several of the agents have changed.

    Use the agent's first such write in its current task. Without one, use its last such write, or else the time of its
    request.
    """
    entries = []
    for file in work.files():
        requests_of_writers = [request for request in requests if any(map(written_by(request.agent), file.owners))]
        if len(requests_of_writers) > 1:
            entries += [stored.entry for stored in work.store.latest_entries_of(work.worktree, file.path, _MAX_ENTRIES)]

    def first_write(request: CommitRequest) -> float:
        task = agent_tasks.of(env, agent_names.session_of(request.agent))
        times = [entry.at for entry in entries if written_by(request.agent)(entry.writer)]
        in_task = [at for at in times if task and at >= task.request_start]
        return min(in_task) if in_task else max(times, default=request.terms.at)

    return sorted(requests, key=first_write)


def git_options(terms: Sequence[RequestedCommit]) -> list[str]:
    """Return the `git commit` options that satisfy all of the requests. The first message supplies the subject."""
    options = [f"--message={message([asked.message for asked in terms])}"]
    if all("--no-verify" in asked.flags for asked in terms):
        options.append("--no-verify")
    for flag in ("--signoff", "--gpg-sign"):
        if any(flag in asked.flags for asked in terms):
            options.append(flag)
    return options


def message(messages: Sequence[str]) -> str:
    """Join commit messages into one. Trailers move to the end, since Git reads them only in the last paragraph."""
    texts, trailers = [], list[str]()
    for whole in map(str.strip, messages):
        text, _, last_paragraph = whole.replace("\r\n", "\n").rpartition("\n\n")
        if text and all(map(_TRAILER.fullmatch, last_paragraph.splitlines())):
            texts.append(text.rstrip())
            trailers += last_paragraph.splitlines()
        else:
            texts.append(whole)
    return "\n\n".join([*dict.fromkeys(texts), "\n".join(dict.fromkeys(trailers))]).rstrip()


def replaced_lines(parts: Sequence[Part], agent: str) -> Iterator[tuple[str, bytes]]:
    """Yield the path and text of each line that ``agent`` has added and another writer has corrected or removed."""
    is_own = written_by(agent)
    for part in parts:
        lines = part.file.owned.lines or ()
        # These lines were replaced, but all that their writer changed in them is still in the file.
        extended = extensions.extended(lines)
        committed = {text.strip() for text in line_matching.split(part.blob.content or b"")}
        for index, line in enumerate(lines):
            is_replaced = any(map(is_own, line.added_by)) and not all(map(is_own, line.removed_by))
            survives = index in extended or line.text.strip() in committed
            if is_replaced and not survives and line_matching.is_significant(line.text):
                yield part.file.path, line.text
