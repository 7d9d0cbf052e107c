"""Commit one writer's changes, and leave everybody else's uncommitted (the ``commit`` command).

A "writer" is an agent or the user. `CheckoutChanges` holds a checkout's uncommitted changes, by writer. A "turn" is an
agent's work on one prompt. A "correction" is a change that the user has made to an agent's uncommitted line.

This file works out whose changes to commit, and checks that the caller may commit them. `commit_attempts` makes the
commit.
"""

import os
from collections.abc import Sequence
from functools import partial

import click

from synapse_git.base.errors import CheckoutError, UsageError
from synapse_git.base.interruptions import interruptible
from synapse_git.changes.commit import committing
from synapse_git.changes.commit import planning as commit_plan
from synapse_git.changes.commit.committing import CommitSetup
from synapse_git.changes.turns.chosen_turns import TurnWork
from synapse_git.changes.uncommitted import moves
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.cli.commit import (
    commit_attempts,
    commit_hooks,
    commit_left_overs,
    commit_partners,
    commit_report,
    commit_tested,
)
from synapse_git.cli.commit.commit_call import CommitCall, message_options, rereadable
from synapse_git.cli.common import confirmation, turn_access, work_access
from synapse_git.cli.common.command import complete_files
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.own_writer import (
    apply_viewpoint,
    mention_passed_on,
    own_writer,
    own_writers,
    writers_option,
)
from synapse_git.client.commit_requests import JointResult
from synapse_git.history.lines.writers import YOU
from synapse_git.languages import parsers
from synapse_git.repo import refs


@click.command(cls=work_access.WriterCommand)
@click.argument("paths", nargs=-1, metavar="[TURN]... [-- PATH...]", shell_complete=complete_files)
@click.option(
    "-m",
    "--message",
    "messages",
    multiple=True,
    metavar="TEXT",
    help="The commit message. Without it, Git opens your editor.",
)
@click.option(
    "-F", "--file", metavar="FILE", help="Take the message from FILE, or from standard input for -. At most 16 MiB."
)
@click.option("--amend", is_flag=True, help="Add the changes to the last commit, or only reword it.")
@click.option(
    "--no-edit",
    is_flag=True,
    help="With --amend, keep the message and open no editor. This is the default for agents, and without a terminal.",
)
@writers_option
@turn_access.turn_option
@click.option(
    "--force",
    is_flag=True,
    help="Commit even if a definition would be missing, no parser can check the result, "
    "or a later turn has rewritten lines.",
)
@click.option("--no-corrections", is_flag=True, help="Leave out the user's corrections of the agent's lines.")
@click.option("--if-tested", is_flag=True, help="Refuse unless your last `alone` passed on exactly this result.")
@click.option("-a", is_flag=True, expose_value=False, help="No effect: all of the writer's changes go in anyway.")
@click.option("-q", "--quiet", is_flag=True, help="Leave out Git's summary of the commit.")
@click.option("-s", "--signoff", is_flag=True, help="Add a Signed-off-by trailer.")
@click.option("-S", "--gpg-sign", is_flag=True, help="Sign the commit, even without commit.gpgSign.")
@click.option("-n", "--no-verify", is_flag=True, help="Skip the project's pre-commit and commit-msg hooks.")
def commit(
    context: Context,
    paths: tuple[str, ...],
    messages: tuple[str, ...],
    file: str | None,
    amend: bool,
    no_edit: bool,
    writers: tuple[str, ...],
    turn_words: tuple[str, ...],
    force: bool,
    no_corrections: bool,
    if_tested: bool,
    **flags: bool,
) -> None:
    """Commit one writer's changes, and leave the rest uncommitted.

    It runs `git commit`, so hooks, signing and filters work as usual. New files are included, staged or not. Others'
    staged changes stay staged. An agent may commit its own changes, and what an ended session has left. If an agent
    has edited the same lines as an idle agent, it may commit both agents' changes in that file. To commit other
    changes of an idle agent or of the user, it needs the user's approval. An agent's commit includes the user's
    corrections of its lines, unless it adds --no-corrections. It waits up to a minute for a working agent on whose
    changes it builds.

    \b
      synapse-git commit -m "Add login"                         # your own
      synapse-git commit -m "Add login" --of claude-1           # an agent's
      synapse-git commit -m "Add login" --of claude-1 --turn 2  # one of its turns
      synapse-git commit --amend --no-edit                      # add your own to the last commit
    """
    options = _message_for_git(context, messages, file)
    env = {**context.env, **({"SYNAPSE_AGENT": context.agent_option} if context.agent_option else {})}
    must_keep_message = amend and not options and not _can_use_editor(context)
    no_edit = no_edit or must_keep_message
    opens_editor = not options and not no_edit
    options += _switches(**flags, amend=amend, no_edit=no_edit)
    switches = _switches(**flags, force=force, no_corrections=no_corrections, if_tested=if_tested)
    if context.agent_option:
        switches += ["--agent", context.agent_option]
    message = [*message_options(messages, file, context.directory), *_switches(no_edit=no_edit)]
    call = CommitCall(writers, (), message, switches, paths, context.directory_option)
    call = _amending(context, call) if amend else call
    committing.check_writable(context.checkout.git_dir, context.checkout.common_dir)
    with (
        rereadable(options) as reusable_options,
        work_access.open_work(context) as here,
        interruptible(),
        parsers.cached(),
    ):
        call = _with_turns(context, here, call, turn_words)
        writers, turns = tuple(call.writers), call.turns
        # This is `here`, unless only another worktree has changes of the named agents.
        work = work_access.where_lines_are(context, here, writers, call.line)
        if work is not here:
            _refuse_amend_elsewhere(context, here, work, call)
            committing.check_writable(work.tree.git_dir, work.tree.common_dir)
        pathspecs = work_access.pathspecs(context, work, call.paths)
        names = [*writers] or own_writers(context, work)
        if not turns:
            # Count lines that were handed over as changes of the agent that has them now.
            apply_viewpoint(context, work, names, pathspecs)
            mention_passed_on(context, work)
        partners = _check_writers(context, work, call, pathspecs)
        request = commit_plan.CommitSpec(names, pathspecs, force=force, without_corrections=no_corrections)
        # A line that the user has replaced must not silently drop out of the commit, however much it was changed.
        work.leave_corrections(written_by(*names))
        if turns:
            work = TurnWork(work, _only_agent(names), turns)
        # The "partners" are other writers whose changes the user has approved for this commit. That approval does not
        # cover the user's own corrections of those changes.
        own_names = [name for name in names if name not in partners]
        if not no_corrections:
            work_access.take_corrections(context, work, own_names)
        if not turns:
            # In the named paths, a change that may be these writers' counts as theirs. A "doubtful" change is one that
            # may be the user's.
            work.take_uncertain(own_names, pathspecs, with_doubtful=not no_corrections)
            # If the agent's changes depend on lines that an ended session has left, make those lines the agent's.
            commit_left_overs.adopt_needed(context, work, request)
        if commit_tested.report_if_done(context, work, request, call):
            return
        invocation = CommitSetup(
            reusable_options, env, opens_editor, context.json, partial(commit_hooks.run_in_copy, context)
        )
        result = commit_attempts.run(context, work, request, invocation, call)
        if isinstance(result, JointResult):
            commit_report.show_joint(context, result)
        elif result.outcome.commit:
            commit_report.show(context, work, request, result.writers, result.plan, result.outcome, call)
        else:
            raise _failure(context, result)
        names = list(result.writers)
        # If it is uncertain who wrote a line, we normally suggest a command that commits it too. Not with --turn, since
        # such a line belongs to no turn, nor with --no-corrections, since it may be a correction.
        command_for_uncertain = None if turns or no_corrections else call.without_message().line
        work_access.mention_uncertain(context, work, names, pathspecs, command_for_uncertain)
        work_access.mention_submodules(work, names, pathspecs, call.as_new_commit().line)
        commit_left_overs.mention(context, work, (), call.without_message())
        commit_left_overs.mention_in_task(context, work)


def _message_for_git(context: Context, messages: Sequence[str], file: str | None) -> list[str]:
    options = [f"--message={message}" for message in messages]
    if file:
        path = file if file == "-" else os.path.join(context.directory, file)
        options.append(f"--file={path}")
    return options


def _can_use_editor(context: Context) -> bool:
    """Return true if a human is there to write a message. An agent with a terminal would hang in the editor."""
    return confirmation.is_interactive() and not work_access.acting_agent(context)


def _amending(context: Context, call: CommitCall) -> CommitCall:
    """Return ``call`` with HEAD as the commit to amend. Raises: CheckoutError, if the branch has no commit yet."""
    if head := refs.head(context.checkout.git_dir):
        return call._replace(amended=head)
    raise CheckoutError(f"there is no commit to amend yet. Make the first one: {call.as_new_commit().line}")


def _refuse_amend_elsewhere(context: Context, here: CheckoutChanges, there: CheckoutChanges, call: CommitCall) -> None:
    """Raise UsageError for --amend, when the changes are in another worktree than the one that the command names.

    Before the command ran, our hooks checked the last commit of the named worktree only.
    """
    if call.amended:
        command = work_access.for_worktree(context, here, call.line, there.tree.root)
        raise UsageError(f"those changes are in another worktree. To amend the last commit there: {command}")


def _check_writers(
    context: Context, work: CheckoutChanges, call: CommitCall, pathspecs: Sequence[str]
) -> Sequence[str]:
    """Check that the caller may commit each named writer's changes. Return the writers that the user has approved.

    Raises: Refused, for a writer whose changes the caller may not commit.
    """
    partners = commit_partners.agreed(context, work, call.writers, pathspecs)
    for writer in call.writers:
        is_joined = not call.turns and _is_joined(context, work, writer, call.writers, pathspecs)
        if writer not in partners and not is_joined:
            work_access.check_own(context, work, writer, call.line, call.of([]), pathspecs)
    return partners


def _with_turns(context: Context, work: CheckoutChanges, call: CommitCall, turn_words: Sequence[str]) -> CommitCall:
    """Return ``call`` with the turns that the command line names, and their agent if the user has named none.

    Raises: UsageError.
    """
    # Parse the operands as if they followed a writer's name. `3` then means a file of that name if there is one, and
    # turn 3 otherwise.
    _, named, paths, _ = turn_access.split_operands(context, work, YOU, call.paths, turn_words)
    if not named:
        return call
    call = call._replace(paths=paths)
    names = call.writers or [own_writer(context, work)]
    if not call.writers and names == [YOU]:
        names = [turn_access.implied_agent(context, work, named, lambda other: call.of([other]).adding(*named.words))]
        call = call._replace(writers=names)
    return call._replace(turns=named.numbers or turn_access.numbers_of(work, _only_agent(names), named))


def _switches(**flags: bool) -> list[str]:
    return [f"--{name.replace('_', '-')}" for name, given in flags.items() if given]


def _only_agent(names: Sequence[str]) -> str:
    """Return the single agent in ``names``. Raises: UsageError, if there are several writers, or only the user."""
    if len(names) > 1 or names[0] == YOU:
        raise UsageError("--turn needs one agent: --of AGENT. To see the turns: synapse-git turns")
    return names[0]


def _is_joined(
    context: Context, work: CheckoutChanges, other: str, writers: Sequence[str], pathspecs: Sequence[str]
) -> bool:
    """Return true if the calling agent may commit the changes of ``other`` together with its own.

    It may if the two agents' changes cannot be separated, as when one has rewritten the other's lines. That must hold
    in every file in ``pathspecs`` that ``other`` has changed. Our hooks allow such a commit only while ``other`` is
    idle.
    """
    agent = work_access.acting_agent(context)
    if agent not in writers or other in (agent, YOU):
        return False
    files = [file for file in work.files(pathspecs) if any(map(written_by(other), file.owners))]
    joined = moves.joined_files(work.lines(), written_by(agent))
    return bool(files) and all(any(map(written_by(other), joined.get(file.path, ()))) for file in files)


def _failure(context: Context, finished: commit_attempts.Finished) -> BaseException:
    """Return the exception to raise after Git has failed to commit. A negative status means that a signal ended Git."""
    if finished.outcome.status < 0:
        return KeyboardInterrupt()
    return commit_hooks.refusal(context, finished.outcome, written_by(*finished.writers))
