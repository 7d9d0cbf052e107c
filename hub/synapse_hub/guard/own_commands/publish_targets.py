"""Work out from a tool call's command line whether it runs tests and then publishes, and to which branch.

Such calls wait for each other in `publish_queue`. Two forms are recognised: a `land` that updates from a branch,
followed by a push to that branch; and tests run by `synapse-git alone`, followed by `synapse-git commit --if-tested`.
"""

import os
from collections.abc import Iterable, Iterator
from itertools import dropwhile
from typing import NamedTuple

from synapse_git.agents.running_calls import RunningCall
from synapse_git.repo import checkout, ref_lists, refs, remotes
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.remotes import RemoteBranch
from synapse_hub.guard.rules.branches.push_refspecs import HEADS, PushSettings
from synapse_hub.guard.rules.commands import own_commands, resolve, table
from synapse_hub.shell.model.command import ShellCommand, TooComplex
from synapse_hub.shell.model.effects import Configures, Lands, Pushes, Step
from synapse_hub.shell.parser import read


class PublishTarget(NamedTuple):
    """Where a call publishes to, from the checkout at ``root``.

    ``ref`` is the remote-tracking ref of the branch that the call pushes to, or '' if the call only commits.
    """

    root: str
    common_dir: str
    ref: str

    def competes_with(self, other: PublishTarget) -> bool:
        """Return true if a call that publishes to ``other`` would make this call's test results outdated."""
        is_same_branch = bool(self.ref) and (self.common_dir, self.ref) == (other.common_dir, other.ref)
        return is_same_branch or self.root == other.root


def find(call: RunningCall, here: Checkout, base: str) -> PublishTarget | None:
    """Return the target of ``call``, or None if the call need not queue. Raises: CheckoutError.

    ``base`` is the branch from which the call's `land` is about to update, such as ``origin/main``. It is '' if the
    call is waiting in `alone`.
    """
    try:
        commands = list(resolve.expanded(read(call.command, call.directory, asks_git=True)))
    except TooComplex:
        return None
    root, common_dir = os.path.realpath(here.root), os.path.realpath(here.common_dir)
    after_update = dropwhile(lambda command: not _is_land(command), commands)
    base_ref = _tracking_ref(base, here) if base else ""
    if any(branch.ref == base_ref for branch in _pushed(after_update, here)):
        return PublishTarget(root, common_dir, base_ref)
    # The launchers are the words of a command's wrappers, such as `synapse-git alone`.
    after_tests = list(dropwhile(lambda command: "alone" not in command.launchers, commands))
    if not any(_is_tested_commit(command, here) for command in after_tests):
        return None
    pushed_refs = (branch.ref for branch in _pushed(after_tests, here))
    return PublishTarget(root, common_dir, next(pushed_refs, ""))


def _tracking_ref(base: str, here: Checkout) -> str:
    """Return the full name of the ref ``base``, resolving ``origin/HEAD`` or ``@{u}``. The ref need not exist yet."""
    return ref_lists.full_name(here.root, base) or f"refs/remotes/{base}"


def _is_land(command: ShellCommand) -> bool:
    return any(isinstance(effect, Lands) for effect in table.step_of(command).effects)


def _is_tested_commit(command: ShellCommand, here: Checkout) -> bool:
    step = table.step_of(command)
    return step.name == own_commands.COMMIT and "--if-tested" in command.words and _runs_in(step, here)


def _runs_in(step: Step, here: Checkout) -> bool:
    """Return true if ``step`` runs in ``here``. A directory that cannot be read from the command counts as ``here``."""
    return not step.directory or checkout.root_around(os.path.realpath(step.directory)) == os.path.realpath(here.root)


def _pushed(commands: Iterable[ShellCommand], here: Checkout) -> Iterator[RemoteBranch]:
    """Yield the branches to which ``commands`` push from ``here``."""
    for step in map(table.step_of, commands):
        push = next((effect for effect in step.effects if isinstance(effect, Pushes)), None)
        if push is None or not _runs_in(step, here):
            continue
        current = refs.branch(here.git_dir)
        overrides = {effect.key: effect.value for effect in step.effects if isinstance(effect, Configures)}
        settings = PushSettings(here.root, current, overrides)
        remote = push.remote or settings.default_remote()
        candidates = [refspec.rpartition(":")[2].removeprefix(HEADS) for refspec in push.refspecs]
        if current:
            upstream = remotes.upstream(here.root, current)
            candidates += [current, upstream.name] if upstream else [current]
        for name in candidates:
            # An update without a source deletes the branch.
            is_sent = any(update.source for update in settings.updates(push, remote, name))
            if is_sent:
                yield RemoteBranch(remote, name)
