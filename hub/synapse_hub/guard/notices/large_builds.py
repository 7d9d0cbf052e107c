"""Tell the person once how to keep a build's output out of the edit history, since recording it delays the agent."""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Collection
from contextlib import suppress

from synapse_git.agents.agent_names import session_of
from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.history.recording.checkout.working_tree import WorkingTree, directories_above
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions.notices import Notices
from synapse_hub.watch.watched_checkout import LARGE_BUILD_FILES

_TOLD = "told of rebuildable"
# The setting splits its value at blanks and commas, and reads wildcards.
_LITERAL_PATTERN = re.compile(r"[\w./@][\w./@+-]*")


def advise(notices: Notices, work: WorkOwners, run: HookRun) -> None:
    """Leave a notice if agents have filled an ignored directory that the person has not heard of."""
    if not (run.event.command and run.home and os.path.isdir(run.home.git_dir)):
        return
    with suppress(CheckoutError):  # the next call reports a broken history
        watched = work.checkout(run.home)
        if len(watched.built) < LARGE_BUILD_FILES:
            return
        pattern = _output_pattern(watched.recorder.tree, watched.built.copy())
        watched.built.clear()
        store = watched.recorder.store
        if _LITERAL_PATTERN.fullmatch(pattern) and not store.fact(_TOLD, pattern):
            notices.add_for_person(
                session_of(run.agent),
                f"Copying the ignored files in {pattern.lstrip('/')}/ into the edit history slows your agents down. "
                "If a build can make them all again, leave them out:  "
                f"git config --add synapse.history.rebuildable {pattern}",
            )
        store.put_fact(_TOLD, pattern, b"1")  # at each build, since facts expire


def _output_pattern(tree: WorkingTree, built: Collection[str]) -> str:
    """The ignored directory with the most files; '' if there is none. Namesakes, as in a monorepo, count as one."""
    ignored = tree.ignored_directories(directories_above(built))
    outermost = []
    for path in built:
        if above := ignored.intersection(repo_paths.upwards(path)):
            outermost.append(min(above, key=len))
    if not outermost:
        return ""
    [(name, _)] = Counter(map(os.path.basename, outermost)).most_common(1)
    namesakes = {directory for directory in outermost if os.path.basename(directory) == name}
    return name if len(namesakes) > 1 else f"/{namesakes.pop()}"
