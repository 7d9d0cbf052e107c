"""The guard works in worktrees that other tools create, reuse and write to."""

from tests.hub.guard.commanding import box, repo, sh, verdicts
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]


def test_a_worktree_with_its_own_hooks_path_is_guarded(box, repo):
    hook = box.write("hooks/pre-commit", '#!/bin/sh\necho "own hook" >&2\n', cwd=repo)
    hook.chmod(0o755)
    sh(box, repo, "git add .; git commit -qm hooks; git config core.hooksPath hooks")
    sh(box, repo, "git config extensions.worktreeConfig true; synapse-git install")
    one, two = (repo.with_name(f"{repo.name}-{name}") for name in ("one", "two"))
    for root in (one, two):
        sh(box, repo, f"git worktree add -q {root}; git -C {root} config --worktree core.hooksPath {repo}/hooks")
        sh(box, root, f"echo {root.name} >>src/b.py")

    assert verdicts(SimulatedAgent(box, one), "git checkout -- .") == ["ask"]
    SimulatedAgent(box, repo).run(f"git -C {two} commit -q --allow-empty -m visit")
    for root in (one, two):
        assert "/synapse-git/" in box.git("config", "core.hooksPath", cwd=root).out
        box.done("synapse-git", "claim", "src/b.py", "-t", root.name, "--agent", "ana", cwd=root)
        refused = box.git("commit", "-qam", "b", cwd=root)
        assert "own hook" in refused.err and "SCOPE_CONFLICT" in refused.err


def test_a_resumed_session_is_notified_of_a_switch_it_missed(box, repo):
    agent = SimulatedAgent.started(box, repo)
    agent.run("git switch -qc login")
    agent.end_session()
    assert "switched" not in SimulatedAgent.started(box, repo, agent.session, source="resume").heard()

    agent.end_session()
    sh(box, repo, "git switch -q side")
    assert "switched" not in SimulatedAgent.started(box, repo).heard()
    resumed = SimulatedAgent.started(box, repo, agent.session, source="resume")
    assert "is on side now, not on login any more" in resumed.heard()
    assert "switched" not in resumed.heard_by_next_call()


def test_the_files_of_jj_are_nobodys_work(box, repo):
    for folder in (".jj", "workspace/.jj"):
        sh(box, repo, f"mkdir -p {folder}; echo '/*' >{folder}/.gitignore; echo first >{folder}/checkout")
    agent = SimulatedAgent(box, repo)
    agent.run_script("rm .jj/checkout workspace/.jj/checkout")
    assert ".jj" not in agent.heard_by_next_call()
    assert ".jj" not in box.synapse("recover", cwd=repo).text
