"""Word the messages and refusals for an agent whose commit depends on other agents' uncommitted changes.

Usually the commit waits until the others have committed. If the agents depend on each other (a "circle"), their changes
can only go into one joint commit.
"""

from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import Refused
from synapse_git.cli.commit import commit_refusal, commit_tested
from synapse_git.cli.commit.commit_call import ANY_MESSAGE, CommitCall
from synapse_git.cli.commit.commit_refusal import refused
from synapse_git.cli.commit.commit_report import listed
from synapse_git.cli.commit.commit_wait import CommitWait, Waiting
from synapse_git.cli.common.command_lines import CommandLine, repeated
from synapse_git.cli.common.context import Context
from synapse_git.client.commit_requests import CommitRequest


def why_waiting(waiting: Waiting) -> str:
    """Return a clause that says whom the commit is waiting for, and why."""
    whom = listed(waiting.agents)
    if waiting.is_circle:
        return f"your work and that of {whom} can only go in as one commit, once each of you has asked for it"
    return f"your work builds on that of {whom}, which goes in first"


def must_wait(context: Context, wait: CommitWait, waiting: Waiting, adoption: str = "") -> Refused:
    """Return a refusal with the command that continues the wait. ``adoption`` is from `commit_refusal.adoption`."""
    request = wait.request
    sentences = [
        adoption,
        commit_refusal.about_force(wait.plan),
        f"You need not send a message: {why_waiting(waiting)}.",
        _printed_wait(context, request),
    ]
    detail = commit_refusal.reason(context, texts.safe(request.agent), wait.plan)
    return refused(detail, " ".join(filter(None, sentences)))


def needs_whole_work(wait: CommitWait, agents: Sequence[str], call: CommitCall) -> Refused:
    """Refuse a commit that is in a circle, but lacks a message or leaves some of the agent's work out."""
    flags = [flag for flag in call.flags if flag != "--no-corrections"]
    whole = call._replace(paths=(), flags=flags, message=call.message or ANY_MESSAGE)
    dependency = wait.plan.ties[0]
    detail = (
        f"your work and that of {listed(agents)} can only go in as one commit. {dependency.place}: {dependency.detail}"
    )
    return refused(f"{detail}. Nothing was committed", f"Ask for a commit of all your work: {whole.line}")


def untestable(wait: CommitWait, agents: Sequence[str], call: CommitCall) -> Refused:
    """Refuse a joint commit whose ``--if-tested`` cannot be satisfied by repeating the tests and the commit."""
    option = commit_tested.OPTION
    test = CommandLine(["alone", *repeated("--of", [wait.request.agent, *agents])], ["TESTS"], call.directory)
    commit = call._replace(flags=[flag for flag in call.flags if flag != option]).line
    detail = f"your work and that of {listed(agents)} can only go in as one commit, which {option} cannot check"
    return refused(f"{detail}. Nothing was committed", f"Test it and commit without that option: {test} && {commit}")


def after_failure(context: Context, request: CommitRequest, partners: Sequence[str]) -> str:
    """Say how to go on after Git has rejected a joint commit."""
    return (
        f"The failed commit also had the work of {listed(partners)}. If the fault is in your lines, fix it and "
        "commit again. If it is in theirs, wait: they then try the commit, and see the error. "
        f"{_printed_wait(context, request)}"
    )


def work_withdrawn(agents: Sequence[str]) -> Refused:
    """Refuse a commit because the changes that it waited for have disappeared without being committed.

    The commit may now use a name that is defined nowhere.
    """
    detail = f"the work of {listed(agents)} that yours built on has changed or is gone. Nothing was committed"
    return refused(detail, "Check that your work is complete without it, then commit again")


def outdated_request() -> Refused:
    """Refuse a commit because its agent has received a new prompt or new changes during the wait."""
    detail = "you have got a new prompt or new changes while this commit waited. Nothing was committed"
    return refused(detail, "If the commit is still wanted, repeat it")


def _printed_wait(context: Context, request: CommitRequest) -> str:
    return commit_refusal.wait_advice(context, repo_paths.from_wire(request.root), [repo_paths.from_wire(request.path)])
