"""`land` with coding agents: when a landing needs the user's approval, and which agents are notified."""

from contextlib import contextmanager

import pytest

from synapse_hub.guard.rules.commands import resolve
from synapse_hub.guard.rules.commands.table import step_of
from synapse_hub.shell.model.effects import Removes, Unknown
from synapse_hub.shell.parser import read
from tests.faults.scale import variants
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import until


@pytest.fixture(scope="module", autouse=True)
def _hooks(account):
    account.done("synapse-git", "agents", "install", "claude", "--user")


@contextmanager
def session(project, root):
    agent = SimulatedAgent.started(project.box, root, route=OwnProcess, batches=False)
    agent.run("true")
    yield agent
    agent.exit()


def test_a_failure_is_reported_to_the_worktrees_agent_and_in_status(project):
    one = project.branch("one")
    project.tests("test ! -e one.txt || { echo one.txt breaks the build; exit 1; }")
    with session(project, one) as agent:
        assert project.land("one").code == 1
        assert "one.txt breaks the build" in agent.run("true").text
        assert "1 ahead, did not land" in project.box.synapse("status", cwd=project.root).text
    assert project.box.synapse("status", cwd=project.root).text.count("one did not land") == 1
    project.sh("git rm -q one.txt; git commit -qm mend", one)
    assert "did not land" not in project.box.synapse("status", cwd=project.root).text


def test_an_agents_uncommitted_work_is_named_on_the_branch_and_on_main(project):
    one = project.branch("one", "echo one >>src/a.py")
    with session(project, one) as there, session(project, project.root) as here:
        there.append("new.py", "new")
        assert "new.py (claude-" in project.outcome("one")["detail"]
        there.run("git add new.py && git commit -qm new")
        here.append("src/a.py", "here")
        assert "src/a.py (claude-" in project.outcome("one")["detail"]


@pytest.mark.parametrize("option", variants(["", "--merge", "--squash"], short=[""]))
def test_an_allowed_agent_lands_and_the_agent_on_main_is_notified(project, option):
    """The guard refuses nothing, and reports no lost work."""
    one = project.branch("one")
    project.commit("echo m >m.txt")
    project.sh("git config synapse.land.agents allow")
    project.tests("test ! -e bad.py")
    with session(project, one) as there, session(project, project.root) as here:
        here.append("src/b.py", "here")
        there.append("bad.py", "bad")
        there.run("git add bad.py && git commit -qm bad")
        failed = there.run(f"synapse-git land {option}", check=False)
        assert "the tests fail" in failed.text
        landed = there.run(f"git rm -q bad.py && git commit -qm good && synapse-git land {option}")
        assert landed.status == 0, landed
        told = here.run("true").text
        assert "one has landed on main" in told
        status = project.box.synapse("status", cwd=project.root).text
        assert "switched" not in failed.text + landed.text
        assert "recover" not in failed.text + landed.text + told + status
        assert "is in its worktree" in project.outcome("one", "--remove")["notes"][0]
    assert project.status() == "## main\n M src/b.py"


@pytest.mark.parametrize("line", ["synapse-git land", "synapse-git land --pr", "sh ship.sh"])
def test_landing_inherited_commits_needs_one_approval(project, remote, line):
    project.branch("feature", "echo 'synapse-git land' >ship.sh")
    project.sh("git worktree add -q ../typo -b typo feature")
    project.tests("true")
    with session(project, project.root.with_name("typo")) as agent:
        refused = agent.run(line, check=False)
        assert "would bring along commits of feature" in (refused.refusal or refused.result.text)
        assert not project.tested()
        project.box.done("synapse-git", "allow", cwd=project.root)
        assert agent.run(line).status == 0


def test_pushed_commits_of_another_branch_need_no_approval_for_a_pull_request(project, remote):
    project.branch("feature")
    project.sh("git push -q origin feature; git worktree add -q ../typo -b typo feature")
    project.tests("true")
    with session(project, project.root.with_name("typo")) as agent:
        agent.run("echo fixed >typo.txt && git add typo.txt && git commit -qm typo")
        assert "commits of feature" in agent.dry_run("synapse-git land").question
        assert agent.run("synapse-git land --pr").status == 0


def test_a_commit_dropped_from_its_branch_needs_approval_unless_the_session_made_it(project):
    project.tests("true")
    root = project.branch("feature")
    project.commit("echo m >m.txt")
    with session(project, root) as agent:
        agent.run("echo fixed >typo.txt && git add typo.txt && git commit -qm typo")
        agent.run("git switch -qc typo && git branch -f feature main")
        question = agent.dry_run("synapse-git land").question
        inherited, _, _ = question.partition("typo is at")
        assert '"feature"' in inherited and '"typo"' not in inherited
        agent.run("git rebase -q main")
        question = agent.dry_run("synapse-git land").question
        inherited, _, _ = question.partition("typo is at")
        assert '"feature"' in inherited and '"typo"' not in inherited
        assert '"feature"' in agent.dry_run("git rebase -q --onto main HEAD~").question  # its last copy would go
        agent.run("git branch kept HEAD~ && git rebase -q --onto main HEAD~")
        assert "inherited" not in agent.run("synapse-git land").text
    assert project.at("main") == project.at("typo")


def test_a_submodule_runs_the_test_command_of_its_superproject_where_that_works(project):
    project.sh("git clone -q . ../lib; git -c protocol.file.allow=always submodule add -q ../lib lib")
    project.sh("git commit -qm lib; git config synapse.land.by pr")
    lib, fix = project.root / "lib", project.root / ".git/modules/lib/w/fix"
    project.sh(f"synapse-git install; git worktree add -q {fix}", lib)
    project.sh("echo >broken; git add broken; git commit -qm broken", fix)
    project.tests("test ! -e broken")
    assert project.outcome("fix", cwd=lib)["reason"] == "tests"
    project.tests("test -d lib")
    outcome = project.outcome("fix", cwd=lib)
    assert (outcome["status"], outcome["tested"]) == ("landed", False)
    assert "untested" in str(outcome["notes"])
    with session(project, fix) as agent:
        agent.run("git rm -q broken && git commit -qm mended")
        refused = agent.run(f"synapse-git -C {lib} land fix", check=False)
        assert "would land untested" in refused.result.text
        assert (lib / "broken").exists()


def test_unpushed_commits_of_main_need_approval_only_for_a_release_branch(project, remote):
    project.sh("git push -q origin main:1.x")
    project.commit("echo m >m.txt")
    with session(project, project.branch("fix")) as agent:
        assert agent.run("synapse-git land --pr").status == 0
        refused = agent.run("synapse-git land --pr --into 1.x", check=False)
        assert "would bring along commits of main" in (refused.refusal or refused.result.text)


def test_only_the_user_is_shown_how_to_push_a_purged_commit(project, remote):
    project.commit("echo private >dump.sql")
    cart = project.branch("cart")
    project.sh("git push -q; git reset -q --hard HEAD~; git push -qf")
    with session(project, cart) as agent:
        told = agent.run("synapse-git land --pr", check=False).result.text
    assert "git rebase --onto" in told and "git push" not in told
    for_user = told.partition("shows them how: ")[2].splitlines()[0]
    assert "git push origin" in project.sh(f"! {for_user} 2>&1")


def test_a_submodule_lands_by_its_own_settings_from_a_worktree_in_its_git_dir(project):
    project.sh("git clone -q . ../lib; git -c protocol.file.allow=always submodule add -q ../lib lib")
    project.sh("git commit -qm lib; git config synapse.land.test true; git config synapse.land.by pr")
    lib, store = project.root / "lib", project.root / ".git/modules/lib"
    project.sh(f"synapse-git install; git config synapse.land.test false; git worktree add -q {store}/w/fix", lib)
    with session(project, store / "w/fix") as agent:
        agent.append("src/a.py", "fix")
        agent.run("git commit -qam fix")
        for path in (store / "objects", store / "worktrees/fix", store / "w/fix/.git"):
            assert "would damage" in agent.run(f"rm -rf {path}", check=False).refusal
    outcome = project.outcome("fix", cwd=lib)
    assert (outcome["reason"], outcome["into"]) == ("tests", "main")
    (lib / ".synapse.toml").write_text('[land]\nbases = ["fix"]\n')
    assert "long-lived" in project.outcome("fix", "--dry-run", cwd=lib)["detail"]


def test_an_agent_lands_from_a_script_only_after_approval(project):
    one = project.branch("one", "echo 'synapse-git land' >ship.sh")
    before = project.at("main")
    with session(project, one) as agent:
        assert "would land one" in agent.run("synapse-git land --dry-run").text
        refused = agent.run("sh ship.sh", check=False)
        assert (refused.status, "synapse.land.agents" in refused.result.text) == (1, True)
        assert project.at("main") == before
        project.box.done("synapse-git", "allow", cwd=project.root)
        assert agent.run("sh ship.sh").status == 0
    assert project.at("main") == project.at("one")


def test_an_untested_landing_by_an_agent_needs_one_approval(project):
    one = project.branch("one")
    with session(project, one) as agent:
        assert "no test command is set" in agent.run("git synapse land", check=False).refusal
        project.box.done("synapse-git", "allow", cwd=project.root)
        assert agent.run("git synapse land").status == 0
    assert project.at("main") == project.at("one")


@pytest.mark.parametrize(
    "line",
    variants(
        ["synapse-git land", "sh ship.sh", "cd ../repo && synapse-git land $(cat ../name)"], short=["synapse-git land"]
    ),
)
def test_an_agent_lands_its_own_tested_branch_without_approval(project, line):
    one = project.branch("one", "echo 'synapse-git land' >ship.sh; echo one >../name")
    project.tests("true")
    with session(project, one) as agent:
        agent.append("new.py", "new")
        assert agent.run(f"git add new.py && git commit -qm new && {line}").status == 0
    assert "new.py" in project.files()


def test_an_agent_needs_approval_to_land_other_work_or_onto_another_base(project):
    one, two = project.branch("one", "echo 'synapse-git land $1' >ship.sh"), project.branch("two")
    project.sh("git branch release")
    project.tests("true")
    before = project.at("main")
    with session(project, one) as agent, session(project, two) as other:
        for options, reason in [("two", "not checked out where"), ("--all", "--all"), ("--into release", "--into")]:
            refusal = agent.run(f"synapse-git land {options}", check=False).refusal
            assert reason in refusal
            assert project.at("main") == before
        assert "not checked out where" in agent.run(f"cd {two} && synapse-git land", check=False).refusal
        assert "not checked out where" in agent.run("sh ship.sh two", check=False).result.text
        other.append("theirs.py", "new")
        other.run("git add theirs.py && git commit -qm theirs")
        late = agent.run("git merge -q --no-edit two && synapse-git land", check=False)
        assert f"has commits of {other.name}" in late.result.text
        assert project.at("main") == before
    with session(project, one) as later:
        assert later.run("synapse-git land").status == 0


@pytest.mark.parametrize("is_tracked", [False, True])
def test_the_ask_setting_also_applies_to_merges_with_plain_git(project, is_tracked):
    if is_tracked:
        (project.root / ".synapse.toml").write_text('[land]\nagents = "ask"\n')
        project.commit("true")
    else:
        project.sh("git config synapse.land.agents ask")
    one = project.branch("one")
    project.tests("true")
    agent = SimulatedAgent(project.box, one, route=OwnProcess, batches=False)
    assert "needs the user's yes" in agent.start_session().text
    for line in ("merge --ff-only one", "cherry-pick one", "reset --hard one", "pull . one", "rebase one"):
        assert "is set to ask" in agent.run(f"cd {project.root} && git {line}", check=False).refusal
    assert "is set to ask" in agent.run("synapse-git land", check=False).refusal
    assert agent.run("git merge main && git rebase main").status == 0
    agent.exit()


def test_an_agent_opens_a_pull_request_for_its_own_work_without_approval(project, remote):
    """The agent is advised of `land --pr` at its start, and is notified in plain text if the tests fail."""
    project.sh("git config synapse.land.by pr; git config synapse.land.agents ask; git worktree add -q --detach ../one")
    project.tests("test ! -e bad.py")
    project.box.env["PATH"], usual = remote.env["PATH"], project.box.env["PATH"]
    agent = SimulatedAgent(project.box, project.root.parent / "one", route=OwnProcess, batches=False)
    try:
        assert "synapse-git land --pr" in agent.start_session().text
        agent.append("one.py", "one")
        for number in range(2):  # the second push is forced
            remote.colleague(f"echo >theirs{number}.txt")
            pushed = agent.run("git add -A && git commit -q --allow-empty -m one && synapse-git land")
            assert "pushed" in pushed.text and "recover" not in pushed.text
        (name,) = remote.branches().keys() - {"main"}
        assert "set to ask" in agent.run("synapse-git land --no-pr", check=False).refusal
        agent.run("echo >bad.py && git add -A && git commit -qm bad")
        assert remote.land(name)["reason"] == "tests"
        assert f"synapse-git: {name} did not land: the tests fail\n> " in agent.run("true").text
    finally:
        agent.exit()
        project.box.env["PATH"] = usual


def test_an_agent_tidies_up_without_a_loss_and_leaves_another_agent_s_worktree(project):
    done, used = project.branch("done"), project.branch("used")
    project.sh("git merge -q --no-edit done used; echo .env >.git/info/exclude; echo key >.env; cp .env ../done")
    with session(project, used), session(project, project.root) as agent:
        tidied = agent.run("synapse-git tidy")
        assert "kept used" in tidied.text
        assert "recover" not in tidied.text + agent.run("true").text + project.sh("synapse-git status")
    assert (done.exists(), used.exists()) == (False, True)


def test_the_guard_treats_tidy_as_the_removal_of_the_merged_worktrees(project):
    done = project.branch("done")
    project.branch("open")
    project.sh("git merge -q done")

    def effects(line):
        (step,) = resolve.definite_steps(map(step_of, read(line, str(project.root))))
        return step.effects

    assert effects("synapse-git tidy") == (Removes((str(done),)),)
    assert effects("synapse-git tidy --dry-run") == (Unknown(),)


def test_an_agent_prepares_its_own_worktree_but_not_one_in_which_another_works(project):
    project.commit("echo .env >.gitignore")
    project.sh("echo TOKEN=1 >.env")
    one, two = project.branch("one"), project.branch("two")
    project.tests("test -e .env")
    with session(project, one) as agent, session(project, two):
        for name in ("two", two, f"-C {two}"):
            assert f"would write into {two}" in agent.run(f"synapse-git prepare {name}", check=False).refusal
        failed = agent.run("synapse-git land", check=False).text
        assert ("synapse-git prepare" in failed, "itself is red" in failed) == (True, False)
        agent.run("synapse-git prepare && synapse-git land")


def test_a_notice_does_not_advise_a_merge_after_land_has_advised_a_rebase(project):
    project.commit("echo 'def total(): pass' >prices.py")
    project.tests("test ! -e cart.py")
    with session(project, project.branch("cart")) as agent:
        agent.run("echo 'from prices import total; total()' >cart.py && git add cart.py && git commit -qm cart")
        project.commit("echo 'def amount(): pass' >prices.py")
        assert project.outcome("cart")["reason"] == "tests"
        heard = []

        def has_heard_of_the_break():
            heard.append(agent.run("true").text)
            return "will break" in heard[-1]

        until(has_heard_of_the_break)
    assert "git rebase main" in str(heard) and "git merge" not in str(heard)
