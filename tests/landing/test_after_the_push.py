"""What happens to a pushed branch when its base moves on, or when the forge merges and deletes it."""

import pytest

from tests.landing.tidy.tidying import tidy
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess

PUSHES = {
    "with an upstream": "git push -qu origin cart",
    "without an upstream": "git push -q origin cart",
    "while it tracks main": "git branch -qu origin/main; git push -q origin cart",
    "under another name": "git push -qu origin cart:topic",
}
SQUASH = "git merge -q --squash origin/cart"


@pytest.fixture
def cart(project, remote):
    """The worktree of a branch that adds a changelog entry, and is not pushed yet."""
    project.commit("printf '# Changes\\n\\n- old\\n' >CHANGELOG.md; echo old >shared.txt")
    project.sh("git push -q")
    return project.branch("cart", "echo '- cart' >>CHANGELOG.md")


def move_main(project, remote, script="echo '- theirs' >>CHANGELOG.md"):
    remote.colleague(script)
    project.sh("git fetch -q")


def needs(project):
    """Return the items that `status` lists as needing the user's attention."""
    return project.box.synapse("status", "--json", cwd=project.root).json()["needs_you"]


def conflicts(project, *options):
    return project.box.synapse("conflicts", *options, cwd=project.root)


def land_all(project, remote, *options):
    rows = project.land("--pr", "--all", "--json", *options, env=remote.env).json()["branches"]
    return {row["branch"]: row for row in rows}


@pytest.fixture
def agent_in(project):
    """Start an agent's turn in a worktree."""
    agents = []

    def start(root):
        project.box.done("synapse-git", "agents", "install", "claude", "--user")
        agents.append(SimulatedAgent.started(project.box, root, route=OwnProcess, batches=False))
        agents[-1].event("UserPromptSubmit", prompt="work on the cart")
        return agents[-1]

    yield start
    for agent in agents:
        agent.exit()


# ---- a pushed branch that Git cannot merge ----


@pytest.mark.parametrize("push", PUSHES)
def test_status_lists_a_changelog_conflict_until_the_advised_command_has_run(project, remote, cart, push):
    project.sh(PUSHES[push], cart)
    assert needs(project) == []
    move_main(project, remote)
    assert project.sh("synapse-git seen") == "Nothing new."
    (item,) = needs(project)
    assert item["text"] == "cart is pushed, but conflicts with origin/main in CHANGELOG.md"
    project.sh(item["advice"].partition(": ")[2], env=remote.env)
    assert needs(project) == []


def test_the_status_item_counts_unpushed_commits_and_replaces_the_predicted_conflict(project, remote, cart):
    project.sh("git config synapse.land.by pr; git push -qu origin cart; git commit -q --allow-empty -m more", cart)
    move_main(project, remote)
    (item,) = needs(project)
    assert item["text"].endswith("It has 1 unpushed commit")


def test_status_lists_a_conflicting_branch_without_a_worktree(project, remote, cart):
    project.sh(f"git push -qu origin cart; git worktree remove {cart}")
    move_main(project, remote)
    assert [item["advice"] for item in needs(project)] == ["Update and push it: synapse-git land --pr cart"]


def test_a_failed_update_replaces_the_conflict_in_status(project, remote, cart):
    project.sh("echo mine >shared.txt; git commit -qam shared; git push -qu origin cart", cart)
    move_main(project, remote, "echo theirs >shared.txt")
    assert land_all(project, remote)["cart"]["reason"] == "conflict"
    assert [item["kind"] for item in needs(project)] == ["failed_landing"]


def test_status_does_not_list_unpushed_merged_or_copied_branches_as_conflicting(project, remote, cart):
    project.branch("unpushed", "echo '- unpushed' >>CHANGELOG.md")
    project.sh("git push -qu origin cart")
    remote.colleague("git switch -qc theirs; echo '- x' >>CHANGELOG.md; git commit -qam x; git push -qu origin theirs")
    remote.colleague(SQUASH)
    move_main(project, remote, "sed -i.old s/cart/basket/ CHANGELOG.md; rm CHANGELOG.md.old")
    project.sh("git branch -q theirs origin/theirs")
    assert [item["text"] for item in needs(project) if "is pushed" in item["text"]] == []


def test_a_stacked_branch_is_checked_against_its_chosen_base(project, remote, cart):
    project.sh("git push -qu origin cart; git worktree add -q ../upper -b upper cart")
    project.sh("echo >upper.txt; git add .; git commit -qm upper", cart.with_name("upper"))
    assert remote.land("upper", "--into", "cart")["status"] == "pushed"
    move_main(project, remote)
    assert [item["text"].split()[0] for item in needs(project)] == ["cart"]


def test_a_branch_on_a_colleagues_branch_is_not_updated_from_main(project, remote, cart):
    remote.colleague("git switch -qc big; echo >big; git add big; git commit -qm big; git push -qu origin big")
    project.sh("git fetch -q; git rebase -q origin/big; git push -qu origin cart", cart)
    move_main(project, remote)
    assert [item["text"] for item in needs(project) if "is pushed" in item["text"]] == []
    assert land_all(project, remote)["cart"]["status"] == "skipped"


def test_the_status_item_disappears_when_land_finds_the_branch_already_merged(project, remote, cart):
    project.sh("git push -qu origin cart")
    move_main(project, remote, "printf -- '- theirs\\n- cart\\n' >>CHANGELOG.md")
    assert land_all(project, remote)["cart"]["status"] == "already"
    assert needs(project) == []


def test_the_advice_for_a_conflict_switches_to_a_branch_without_a_worktree(project, remote, cart):
    project.sh(f"echo mine >shared.txt; git commit -qam shared; cd ../repo; git worktree remove {cart}", cart)
    move_main(project, remote, "echo theirs >shared.txt")
    assert remote.land("cart")["fix"].endswith("git switch cart && git rebase origin/main")


def test_all_updates_only_the_pushed_branches_that_git_cannot_merge(project, remote, cart):
    project.branch("clean")
    project.sh("git push -qu origin cart clean")
    reviewed = project.at("clean")
    move_main(project, remote)
    planned = land_all(project, remote, "--dry-run")
    assert (planned["cart"]["status"], planned["clean"]["status"]) == ("planned", "skipped")
    rows = land_all(project, remote)
    assert rows["cart"]["status"] == "pushed" and "nothing to push" in rows["clean"]["detail"]
    assert remote.branches()["clean"] == reviewed
    assert {"- cart", "- theirs"} <= set(remote.sh("git show cart:CHANGELOG.md").split("\n"))


def test_all_skips_a_branch_until_its_agents_turn_ends(project, remote, agent_in, cart):
    project.sh("git push -qu origin cart")
    move_main(project, remote)
    agent = agent_in(cart)
    assert f"{agent.name} is working there" in land_all(project, remote)["cart"]["detail"]
    agent.event("Stop")
    assert land_all(project, remote)["cart"]["status"] == "pushed"


# ---- a push to a merged branch ----

MORE = "echo more >>more.txt; git add more.txt; git commit -qm more"


@pytest.mark.parametrize("merge", [SQUASH, "git merge -q --no-ff --no-edit origin/cart", "git merge -q origin/cart"])
def test_an_agent_is_warned_when_it_pushes_to_a_merged_branch(project, remote, agent_in, cart, merge):
    agent = agent_in(cart)
    assert "pull request" not in agent.run("git push -qu origin cart").told
    assert "pull request" not in agent.run(f"{MORE}; git push -q").told
    move_main(project, remote, merge)
    assert "cart was merged before this push" in agent.run(f"{MORE}; git push -q 2>/dev/null").told
    assert remote.branches()["cart"] == project.at("cart")


@pytest.mark.parametrize("fetch", ["true", "git fetch -q --prune"])
@pytest.mark.parametrize("push", ["git push -qu origin cart", "git push -q origin cart"])
def test_an_agent_is_warned_when_its_push_recreates_a_deleted_branch(project, remote, agent_in, cart, push, fetch):
    agent = agent_in(cart)
    agent.run(push)
    remote.colleague(SQUASH)
    remote.sh("git branch -qD cart")
    project.sh(fetch)
    assert "cart was not on the remote" in agent.run(f"{MORE}; {push}").told
    assert remote.branches()["cart"] == project.at("cart")


@pytest.mark.parametrize(
    "first_push",
    [
        "git push -qu origin fresh",
        "git commit -q --allow-empty -m draft; git push -qu origin fresh",
        f"{MORE}; git push -q --dry-run origin fresh",
    ],
)
def test_a_branch_pushed_empty_or_as_a_dry_run_is_not_reported_as_merged(project, remote, agent_in, first_push):
    project.sh("git worktree add -q ../fresh")
    agent = agent_in(project.root.with_name("fresh"))
    agent.run(first_push)
    move_main(project, remote, "echo >theirs.txt")
    assert "pull request" not in agent.run(f"{MORE}; git push -qu origin fresh").told


# ---- a branch that the remote has deleted ----


def merge_with_a_suggestion(project, remote):
    """The forge squashes `cart` with a commit that this clone never fetches, so the merge cannot be proved."""
    project.sh(
        "echo mine >shared.txt; git commit -qam shared; git push -qu origin cart", project.root.with_name("cart")
    )
    remote.colleague("echo suggested >shared.txt; echo '- suggested' >CHANGELOG.md", "cart")
    remote.colleague(SQUASH)
    remote.sh("git branch -qD cart")
    project.sh("git pull -q")


def test_tidy_prunes_a_deleted_branch_and_conflicts_names_it_as_left_out(project, remote, cart):
    project.branch("open")
    project.sh("git push -qu origin open; git push -q origin open:unrelated")
    remote.sh("git branch -qD unrelated")
    merge_with_a_suggestion(project, remote)
    tidy(project, "--dry-run")
    assert conflicts(project).code == 1 and needs(project)
    assert tidy(project) == {}
    fetched = project.sh("git for-each-ref --format='%(refname:lstrip=3)' refs/remotes").split()
    assert fetched == ["HEAD", "main", "open", "unrelated"]
    assert needs(project) == []
    ended = conflicts(project)
    assert ended.code == 0 and "Left out, since the remote branch is gone: cart" in ended.text
    assert conflicts(project, "--json").json()["left_out"] == ["cart"]
    assert "shared.txt" in project.sh(ended.text.partition("To compare one: ")[2].split("\n")[0] + " || test $? = 1")
    assert conflicts(project, "--refs", "refs/heads").code == 1


def test_a_branch_deleted_on_the_remote_is_compared_while_somebody_works_on_it(project, remote, agent_in, cart):
    merge_with_a_suggestion(project, remote)
    project.sh("git fetch -q --prune; echo >../cart/draft.txt")
    assert conflicts(project).code == 1 and needs(project)
    (cart / "draft.txt").unlink()
    agent = agent_in(cart)
    assert conflicts(project).code == 1 and needs(project)
    agent.end_session()
    assert conflicts(project).code == 0 and not needs(project)


def test_a_branch_is_still_compared_when_the_branch_below_it_is_gone(project, remote, cart):
    project.sh(f"git push -qu origin cart; git worktree remove {cart}; git branch -qD cart")
    project.sh(
        "git worktree add -q ../upper -b upper origin/cart; cd ../upper; echo mine >shared.txt; git commit -qam x"
    )
    remote.sh("git branch -qD cart")
    remote.colleague("echo theirs >shared.txt")
    project.sh("git pull -q --prune")
    assert conflicts(project).code == 1


def test_tidy_keeps_the_ref_that_proves_the_merge_of_a_worktree_in_use(project, remote, cart):
    project.sh("git push -qu origin cart; echo >draft.txt", cart)
    remote.colleague("echo '- suggested' >CHANGELOG.md", "cart")
    move_main(project, remote, SQUASH)
    remote.sh("git branch -qD cart")
    assert tidy(project)["cart"] != "removed"
    (cart / "draft.txt").unlink()
    assert tidy(project) == {"cart": "removed"}
    assert project.sh("git for-each-ref refs/remotes/origin/cart") == ""


def test_tidy_keeps_the_only_ref_to_a_reviewers_unmerged_commit(project, remote, cart):
    project.sh("git push -qu origin cart", cart)
    remote.colleague("echo >review.txt", "cart")
    project.sh("git fetch -q")
    remote.sh("git branch -qD cart")
    tidy(project)
    assert "review.txt" in project.files("origin/cart")


def test_tidy_keeps_the_ref_of_a_branch_that_is_pushed_to_a_fork(project, remote, cart):
    project.sh(f"git clone -q --bare {remote.root} ../fork.git; git remote set-url --push origin $PWD/../fork.git")
    project.sh("git push -qu origin cart")
    tidy(project)
    assert project.at("origin/cart") == project.at("cart")


def test_tidy_prunes_nothing_if_the_remote_is_unreachable(project, remote, cart):
    project.sh("git push -qu origin cart", cart)
    remote.root.rename(remote.root.with_name("moved.git"))
    assert "could not prune" in project.box.synapse("tidy", cwd=project.root).text
    assert project.at("origin/cart") == project.at("cart")


def test_a_merge_queues_branch_is_compared_only_on_request(project, remote, cart):
    queue = "gh-readonly-queue/main/pr-1-abc"
    project.sh("echo mine >shared.txt", cart)
    move_main(
        project, remote, f"git switch -qc {queue}; echo q >shared.txt; git commit -qam q; git push -qu origin HEAD"
    )
    ended = conflicts(project, "--all-hosts")
    assert ended.code == 0 and needs(project) == []
    assert queue in conflicts(project, "--only", f"origin/{queue}").text
    assert conflicts(project, "--refs", "refs/remotes/origin").code == 1
