"""Attribute a lock file's change to whoever changed the manifest, if a test or a build only updated it.

Say Ana adds a dependency to Cargo.toml, and Ben then runs ``cargo test``, which updates Cargo.lock. The new lines in
Cargo.lock belong to Ana's change. This module does no I/O.
"""

from collections.abc import Iterable

from synapse_git.history.attribution import tool_outputs
from synapse_git.history.attribution.file_writers import Call, ObservedChange, expectation_of
from synapse_git.history.attribution.tool_outputs import Expectation
from synapse_git.history.attribution.writing_steps import Purpose, WriteExtent
from synapse_git.history.lines.writers import Cause


def credited(cause: Cause, changed: ObservedChange, calls: Iterable[Call]) -> Cause:
    """Return ``cause``, with the manifests' writer in place of its own if the change only follows from the manifests.

    ``calls`` are the open tool calls, and the calls that started the background jobs.
    """
    writer = tool_outputs.only_writer(changed.manifests)
    if writer is None or writer.agents == cause.writer.agents:
        return cause
    is_by_job = cause.writer.how == "background"
    # ``unnamed`` means that the call does not name the lock file, so only the time of the change points to it.
    is_by_timing = cause.unnamed or is_by_job
    # A lock file that Git has written, that equals HEAD's version or that is gone does not follow from the manifests.
    if not is_by_timing or cause.from_git or changed.clean or changed.is_deleted:
        return cause
    suspected = [call for call in calls if call.agent in cause.writer.agents]
    if not is_by_job:
        suspected = [call for call in suspected if call.id == cause.call]
    if any(_may_have_installed(call, changed) for call in suspected):
        return cause
    if not any(map(_tests_or_builds, suspected)):
        return cause
    return cause._replace(writer=writer)


def _may_have_installed(call: Call, changed: ObservedChange) -> bool:
    # A script may have added a package, and its change of the manifest may not have been recorded yet.
    if any(manifest.changed_at > call.began for manifest in changed.manifests):
        return True
    return any(expectation_of(step, call, changed) is Expectation.INSTALLED for step in call.steps or ())


def _tests_or_builds(call: Call) -> bool:
    steps = call.steps or ()
    # `Purpose.RUNS` is a compiler, a test runner or an unknown program. `WriteExtent.INSTALLED` marks an install.
    return any(step.purpose is Purpose.RUNS and step.reach is not WriteExtent.INSTALLED for step in steps)
