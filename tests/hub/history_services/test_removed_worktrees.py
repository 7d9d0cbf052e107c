"""The hub forgets a worktree once Git no longer lists it and no claim names it."""

import shutil

from synapse_git.client import hub_client
from synapse_git.history.storage import turn_ends
from tests.history.in_process import store_of
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until


def listed(box):
    rows = hub_client.query(box.env, "/v2/worktrees").document["worktrees"]
    return sorted(row["root"].rpartition("/")[2] for row in rows)


def used_worktree(box, name):
    root = box.cwd.parent / name
    box.done("git", "worktree", "add", "-q", "--detach", root)
    agent = SimulatedAgent.started(box, root)
    agent.event("UserPromptSubmit", prompt=f"work in {name}")
    agent.write(f"{name}.txt", f"written in {name}\n")
    agent.end_session()
    return root


def test_removed_worktrees_are_forgotten_and_their_turns_and_losses_stay(box, repo):
    box.done("git", "worktree", "remove", "--force", used_worktree(box, "again"))
    roots = {name: used_worktree(box, name) for name in ("again", "removed", "unmounted", "moved")}
    box.done("git", "worktree", "remove", "--force", roots["removed"])
    box.done("git", "worktree", "move", roots["moved"], "../elsewhere")
    shutil.rmtree(roots["unmounted"])
    until(lambda: listed(box) == ["again", "moved", "repo", "unmounted"], 30)
    box.stop_hub()
    assert listed(box) == ["again", "moved", "repo", "unmounted"]
    assert "work in removed" in box.done("synapse-git", "turns")
    assert "has no hooks" not in box.done("synapse-git", "log")
    box.done("synapse-git", "recover", "removed.txt")
    assert (repo / "removed.txt").read_text() == "written in removed\n"


def test_a_deleted_repository_is_forgotten_unless_it_has_a_claim_or_may_be_unmounted(box, repo):
    roots = {name: box.init(str(repo.parent / name)) for name in ("deleted", "claimed", "disk/unmounted")}
    for root in roots.values():
        box.done("synapse-git", "install", cwd=root)
        box.done("synapse-git", "claim", "src", "-t", f"in-{root.name}", cwd=root, agent="ana")
    for name in ("deleted", "disk/unmounted"):
        box.done("synapse-git", "release", "-t", f"in-{roots[name].name}", cwd=roots[name], agent="ana")
    box.stop_hub()
    for root in roots.values():
        shutil.rmtree(root)
    until(lambda: listed(box) == ["claimed", "repo", "unmounted"], 30)
    assert "in-deleted" not in box.done("synapse-git", "log")


def test_an_unreviewed_turn_stays_listed_when_its_first_worktree_is_forgotten(box, repo):
    box.done("git", "worktree", "remove", "--force", used_worktree(box, "done"))
    box.done("git", "worktree", "add", "-q", "--detach", "../start")
    agent = SimulatedAgent.started(box, repo.parent / "start")
    agent.event("UserPromptSubmit", prompt="work elsewhere")
    agent.cwd = repo
    agent.write("here.txt")
    agent.event("Stop")
    box.done("git", "worktree", "remove", "../start")
    with store_of(box.env, repo) as store:
        until(lambda: listed(box) == ["repo"] and len(turn_ends.read(store)) == 1, 30)
    assert "finished turn" in box.done("synapse-git", "status")
