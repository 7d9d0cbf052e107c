"""Tell the user once how to keep a large build's output out of the edit history.

The history also copies ignored files, and copying a build's output delays the agent that ran the build.
"""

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

# The kind of the history record which says that the user has had this advice for a directory.
_ALREADY_ADVISED = "told of rebuildable"
# Suggest only simple names. The setting splits its value at spaces and commas, and interprets wildcards.
_LITERAL_PATTERN = re.compile(r"[\w./@][\w./@+-]*")


def advise(notices: Notices, work: WorkOwners, run: HookRun) -> None:
    """Queue a notice for the user if agents have filled an ignored directory, unless that was reported before."""
    if not (run.event.command and run.home and os.path.isdir(run.home.git_dir)):
        return
    # If the history is broken, the next tool call reports that.
    with suppress(CheckoutError):
        watched = work.checkout(run.home)
        # `built` collects the ignored files that agents have written.
        if len(watched.built) < LARGE_BUILD_FILES:
            return
        pattern = _output_pattern(watched.recorder.tree, watched.built.copy())
        watched.built.clear()
        store = watched.recorder.store
        if _LITERAL_PATTERN.fullmatch(pattern) and not store.fact(_ALREADY_ADVISED, pattern):
            notices.add_for_person(
                session_of(run.agent),
                f"Copying the ignored files in {pattern.lstrip('/')}/ into the edit history slows your agents down. "
                "If a build can make them all again, leave them out:  "
                f"git config --add synapse.history.rebuildable {pattern}",
            )
        # Store the record again after each build, because such records expire.
        store.put_fact(_ALREADY_ADVISED, pattern, b"1")


def _output_pattern(tree: WorkingTree, built: Collection[str]) -> str:
    """Return a pattern for the ignored directory with the most ``built`` files, or '' if there is none.

    Directories with the same name count as one, such as each package's ``dist`` in a monorepo. The pattern is then the
    bare name. Otherwise it is the path with a leading slash.
    """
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
