"""When an edit fails, say who has just changed the file. That is the likely reason, and the tool cannot know it."""

from __future__ import annotations

import time
from collections.abc import Iterator

from synapse_git.base import repo_paths, texts
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.rules.model.scene import Guard

_RECENT_S = 600.0


def explanations(guard: Guard, run: HookRun) -> Iterator[str]:
    """One line for each file of the failed edit that somebody else has changed last. Raises: CheckoutError."""
    edited = run.event.edited_paths
    for here, _ in run.checkouts.locate(edited):
        watched = guard.work.checkout(here)
        paths = guard.work.files(here, edited)
        watched.sync_files(paths)
        for path in paths:
            for stored in watched.recorder.store.latest_entries_of(watched.recorder.id, path, limit=1):
                writer, age_s = stored.entry.writer, time.time() - stored.entry.at
                if writer.may_be(run.agent) or age_s > _RECENT_S:
                    continue
                guard.sessions.notices.cover(run.agent, "change", watched.recorder.store, watched.root, [path])
                who = texts.said(" or ".join(writer.agents)) or "The user"
                yield (
                    f"synapse-git: {who} changed {repo_paths.show(path)} {texts.span(age_s)} ago. "
                    "Read it again, then repeat your edit."
                )
