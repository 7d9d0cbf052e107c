"""The command ``comment``: send the user's remark on a line to the agent that wrote the line."""

import os

import click

from synapse_git.agents import agent_names, agent_tasks, comment_delivery, comments
from synapse_git.agents.comment_delivery import Recipient
from synapse_git.agents.comments import Comment
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import UsageError
from synapse_git.changes.uncommitted import line_writers
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.command import command, complete_files, path, text
from synapse_git.cli.common.context import Context
from synapse_git.cli.review import comment_place


@command()
@click.argument("place", metavar="PATH:LINE", type=path, shell_complete=complete_files)
@click.argument("words", metavar="TEXT", nargs=-1, required=True, type=text)
@click.option(
    "--to",
    metavar="AGENT",
    type=text,
    shell_complete=work_access.complete_writers,
    help="Send it to this agent, whoever wrote the line.",
)
def comment(context: Context, place: str, words: tuple[str, ...], to: str | None) -> None:
    """Send a comment on a line to the agent that wrote it.

    LINE is a number or a range in the file as it is now. You can copy PATH from `diff --new`, even if the file is in
    another worktree. The comment wakes an idle Claude Code, but not `claude --bg`. An idle Codex gets it as a prompt,
    unless you have stopped Codex with Esc. Other agents read it at their next prompt or call. If the agent's session
    has ended, you get a command that resumes the session with your comment. Agents cannot run this.

    \b
      synapse-git comment src/cart.py:30 'use a constant here'
      synapse-git comment b/src/cart.py:30-42 'make this a function'
      synapse-git comment src/cart.py:8 'handle this too' --to claude-2
    """
    comment_delivery.require_person(context.env)
    message = comments.checked(" ".join(words))
    full_path, first, last = comment_place.find(context, place, to)
    content = line_writers.content_of(full_path, first, last)
    file_context = comment_place.context_at(context, os.path.dirname(full_path))
    relative = file_context.checkout.relative(full_path, file_context.directory)
    remark = Comment(os.path.realpath(file_context.checkout.root), relative, first, content, message)
    if last > first:
        remark = remark._replace(last_line=last)
    recipient = named(file_context, to) if to else writer_of(file_context, remark)
    delivery = comment_delivery.send(file_context.hub, recipient, [remark])
    document = {
        "agent": delivery.agent,
        "delivery": delivery.how,
        "resume": delivery.resume or None,
        "worktree": repo_paths.to_wire(remark.root),
        "path": repo_paths.to_wire(remark.path),
        "line": first,
        "last_line": last,
    }
    context.answer(document, delivery.in_words())
    current_checkout = context.checkout_if_any
    if current_checkout and current_checkout.root != file_context.checkout.root and not context.json:
        output.message(f"The comment is on {remark.place} in {work_access.typed_path(remark.root)}.")


def writer_of(context: Context, remark: Comment) -> Recipient:
    """Return the agent that wrote the commented lines.

    Raises: UsageError, unless exactly one agent wrote them; CheckoutError.
    """
    with work_access.open_work(context) as work:
        writer = line_writers.of(work, remark.path, remark.line, remark.last_line or remark.line)
    if len(writer.agents) == 1:
        return comment_delivery.resolve(context.hub, writer.agents[0], writer.session)
    if writer.agents:
        why = f"{' or '.join(map(texts.safe, writer.agents))} wrote {remark.place}"
    elif writer.commit:
        why = f"{remark.place} is from the commit {writer.commit[:7]}, which no agent is known to have made"
    else:
        why = f"no agent is known to have written {remark.place}"
    raise UsageError(f"{why}. Nothing was sent. Say who is to read it: --to AGENT")


def named(context: Context, name: str) -> Recipient:
    """Return the agent that the user has named with ``--to``.

    Raises: UsageError, if the name is unknown, or if the agent has no hooks.
    """
    sessions = [session.name for session in agent_names.sessions(context.hub) if session.pid]
    if agent_names.session_of(name) not in sessions and not agent_tasks.of(context.hub, name):
        raise UsageError(f"no agent with hooks is called {texts.shell(name)}. To see the names: synapse-git status")
    return comment_delivery.resolve(context.hub, name)
