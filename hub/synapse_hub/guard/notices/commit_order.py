"""Notify agents about commits that wait for each other.

If Ben's uncommitted changes depend on Ana's, his ``synapse-git commit`` has to wait until she has committed. The hub
keeps a `CommitRequest` for him meanwhile. Ana is told that Ben is waiting. If Ben's command is no longer running, he is
told later what became of his request.
"""

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.client.commit_requests import CommitRequest
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions.notices import Notices
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.services import Services


def add_notices(services: Services, sessions: Sessions, work_owners: WorkOwners, agent: str, here: Checkout) -> None:
    """Add any due notices about waiting commits to this hook's answer. Raises: CheckoutError."""
    requests = services.waiters.commits.in_checkout(here.root)
    if not requests:
        return
    work = CheckoutChanges.of(work_owners.checkout(here).recorder)
    work.set_viewpoint(sessions.viewpoint(agent))
    own_request = requests.pop(agent, None)
    # `process` is the command that waits for the commit, or '' if none does.
    if own_request and not own_request.process:
        _report_own_request(services, sessions.notices, work_owners, work, own_request, here)
    for request in requests.values():
        is_open = request.phase != "refused" and not request.result and not request.is_called_off(sessions.env)
        is_awaited = any(agent_names.related(agent, name) for name in request.waits_for)
        if not is_open or not is_awaited:
            continue
        text = _about_uncertain_lines(work, agent, request)
        has_requested_commit = own_request is not None and own_request.phase != "refused"
        if not text and not has_requested_commit and request.head == refs.head(here.git_dir):
            text = (
                f"The work of {texts.safe(request.agent)} is tied to yours, so its commit waits for yours. "
                "If your task includes a commit, use `synapse-git commit` when you are ready."
            )
        key = f"commit of {request.agent} waits at {request.head}"
        if text and not sessions.notices.has_told(agent, key):
            sessions.notices.say(agent, f"synapse-git: {text}", [key])


def _report_own_request(
    services: Services,
    notices: Notices,
    work_owners: WorkOwners,
    work: CheckoutChanges,
    request: CommitRequest,
    here: Checkout,
) -> None:
    """Tell the agent the outcome of its own request, and end the request, unless it still has to wait.

    No command is waiting for this request any more, so the agent would not learn the outcome otherwise.
    """
    # There is a result if another agent has included this agent's changes in a joint commit.
    if request.result:
        notices.add(request.agent, f"synapse-git: {request.result.report}")
    elif request.head == refs.head(here.git_dir):
        return
    else:
        work_owners.checkout(here).sync()
        file = work.file(repo_paths.from_wire(request.path))
        # HEAD has moved, but the awaited agents still have uncommitted changes in the file.
        if file and any(map(written_by(*request.waits_for), file.owners)):
            return
        if any(any(map(written_by(request.agent), changed.owners)) for changed in work.files()):
            whose = " and ".join(map(texts.safe, request.waits_for))
            path = repo_paths.show(repo_paths.from_wire(request.path))
            text = f"The work of {whose} in {path} is no longer uncommitted, so your commit need not wait for it."
            notices.add(request.agent, f"synapse-git: {text}")
    services.waiters.commits.end(here.root, request.agent, {})


def _about_uncertain_lines(work: CheckoutChanges, agent: str, request: CommitRequest) -> str:
    """Return advice if the request waits for lines whose writer may be this agent or another. Otherwise return ''.

    The agent's commit would leave such lines out, and so would not end the wait.
    """
    path = repo_paths.from_wire(request.path)
    # Here `writer` is a combined name, such as `ana or ben`. In `ana or you`, "you" is the user.
    for writer, paths in work.uncertain([agent]).items():
        if path in paths and not writer.endswith(" or you"):
            adopt = f"synapse-git adopt {texts.shell(writer)} -- {texts.shell_path(work.tree.full(path))}"
            return (
                f"The commit of {texts.safe(request.agent)} waits for changes in {repo_paths.show(path)} "
                f"that {texts.safe(writer)} made. If you made them all, run this before you commit:  {adopt}"
            )
    return ""
