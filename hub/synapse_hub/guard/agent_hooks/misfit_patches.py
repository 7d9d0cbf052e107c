"""Refuse a patch that no longer applies because of another agent's edit, and show the current lines.

Say one agent reads a file, a second agent edits it, and the first then sends a patch against the old lines. The patch
would fail. No hook runs after such a failure, so we could not explain the cause afterwards. We refuse the patch
beforehand instead.
"""

import math
from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.history.lines import line_matching
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent import patch_context
from synapse_hub.guard.calls.intent.call_intent import Intent, input_digest
from synapse_hub.guard.calls.intent.patch_hunks import PatchHunk
from synapse_hub.guard.claims.checking.checks import ClaimChecks
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.notices import failed_edits
from synapse_hub.guard.notices.others_edits import OthersEdits
from synapse_hub.guard.sessions.notices import Notices


def check_patch(notices: Notices, work: WorkOwners, claims: ClaimChecks, run: HookRun, intent: Intent) -> None:
    """Refuse the call if its patch cannot apply at lines that another agent has edited.

    If the agent repeats exactly the same patch, it is let through, in case the agent's tool matches more loosely than
    we expect.

    Raises:
        Denied: with the lines as they are now.
    """
    misfits = patch_context.failing_hunks(intent, run.event.arguments)
    files = []
    for full_path, hunks in list(misfits.items())[: failed_edits.MAX_NAMED_FILES]:
        for here, _ in run.checkouts.locate([full_path]):
            recorder = work.checkout(here).recorder
            inner_paths = work.files(here, [full_path])
            for file in failed_edits.recent_edits(recorder, inner_paths, run.agent, within_s=math.inf):
                if not file.is_deletion and claims.lines.is_exclusive(run.agent, here, recorder, file.path):
                    # Another agent's claim would refuse a corrected patch too, so leave the refusal to the check of
                    # claims.
                    return
                if _fails_due_to_agents_edit(file, hunks):
                    files.append(file)
    if not files or not notices.remember_if_new(run.agent, f"misfit {input_digest(run.event)}"):
        return
    quoted = "".join(hunk.old for hunks in misfits.values() for hunk in hunks)
    paths = texts.few([repo_paths.show(file.path) for file in files])
    reason = f"This patch does not apply. Failed to find its expected lines in {paths}."
    way = "Correct the patch. If you are sure that it applies, repeat it unchanged."
    # Mark these edits as told, because the refusal describes them.
    notices.remember(run.agent, [file.key for file in files[: failed_edits.MAX_SHOWN_FILES]])
    raise Denied(Explanation(reason, (way,), tuple(failed_edits.describe(files, run.agent, quoted))))


def _fails_due_to_agents_edit(file: OthersEdits, hunks: Sequence[PatchHunk]) -> bool:
    """Return true if a failing hunk would have applied before another agent's edit, or replaces one of its lines."""
    if not any(stored.entry.writer.agents for stored in file.changes):
        return False
    for content in file.earlier_contents():
        if len(patch_context.missing_in(content, hunks)) < len(hunks):
            return True
    replaced: set[bytes] = set()
    for hunk in hunks:
        old, new = (line_matching.split(text.encode(errors="replace")) for text in (hunk.old, hunk.new))
        replaced |= set(old) - set(new)
    return not replaced.isdisjoint(file.changed_lines())
