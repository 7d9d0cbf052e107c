"""Refuse a patch that another agent's edit has made unfit, and show the lines as they are now."""

from __future__ import annotations

import math
from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.history.lines import line_matching
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent import patch_context
from synapse_hub.guard.calls.intent.call_intent import Intent, input_digest
from synapse_hub.guard.calls.intent.patch_hunks import PatchHunk
from synapse_hub.guard.claims.checks import ClaimChecks
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.notices import failed_edits
from synapse_hub.guard.notices.others_edits import OthersEdits
from synapse_hub.guard.sessions.notices import Notices


def check_patch(notices: Notices, work: WorkOwners, claims: ClaimChecks, run: HookRun, intent: Intent) -> None:
    """Stop a patch that cannot apply where another agent has edited. No hook would follow its failure.

    An exact repeat is not stopped, in case the tool matches more loosely than we expect.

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
                    return  # the claim would refuse a corrected patch too
                if _meets_agents_edit(file, hunks):
                    files.append(file)
    if not files or not notices.remember_if_new(run.agent, f"misfit {input_digest(run.event)}"):
        return
    quoted = "".join(hunk.old for hunks in misfits.values() for hunk in hunks)
    paths = texts.few([repo_paths.show(file.path) for file in files])
    reason = f"This patch does not apply. Failed to find its expected lines in {paths}."
    way = "Correct the patch. If you are sure that it applies, repeat it unchanged."
    notices.remember(run.agent, [file.key for file in files[: failed_edits.MAX_SHOWN_FILES]])
    raise Denied(Explanation(reason, (way,), tuple(failed_edits.describe(files, run.agent, quoted))))


def _meets_agents_edit(file: OthersEdits, hunks: Sequence[PatchHunk]) -> bool:
    """Did a hunk fit before another agent's edit, or does it replace a line of that edit?"""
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
