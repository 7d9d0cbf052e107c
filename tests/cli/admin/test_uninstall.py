"""``uninstall --all`` deletes the stored prompts of agents, and says briefly what stays."""

from synapse_git.agents import agent_tasks


def test_uninstall_all_deletes_prompts_and_suggests_stopping_the_hub(box, repo):
    agent_tasks.put(box.env, "claude-1", agent_tasks.AgentTask().with_prompt("The customer is Quaxelbrunn"))
    assert box.run("grep", "-r", "Quaxelbrunn", box.home).out
    assert "synapse-git hub stop" in box.synapse("uninstall", "--all").err
    assert not box.run("grep", "-r", "Quaxelbrunn", box.home).out


def test_uninstall_all_prints_one_line_for_each_repository_and_its_advice_once(box):
    roots = [box.init(name) for name in ("api", "web")]
    for root in roots:
        box.done("synapse-git", "install", cwd=root)
        box.done("synapse-git", "agents", "install", "claude", cwd=root)
        box.done("synapse-git", "claim", "src/a.py", cwd=root)
    text = box.synapse("uninstall", "--all", cwd=box.home).out
    assert all(text.count(f"uninstalled in {root}\n") == 1 for root in roots)
    naming_a_repository = [line for line in text.splitlines() if any(str(root) in line for root in roots)]
    *_, about_claims = naming_a_repository
    assert len(naming_a_repository) == len(roots) + 1 and all(str(root) in about_claims for root in roots)
    assert "claude: hooks removed from 2 settings files" in text and text.count("Claims remain in") == 1
