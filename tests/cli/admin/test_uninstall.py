"""``uninstall --all`` deletes the stored prompts of agents."""

from synapse_git.agents import agent_tasks


def test_uninstall_all_deletes_prompts_and_suggests_stopping_the_hub(box, repo):
    agent_tasks.put(box.env, "claude-1", agent_tasks.AgentTask().with_prompt("The customer is Quaxelbrunn"))
    assert box.run("grep", "-r", "Quaxelbrunn", box.home).out
    assert "synapse-git hub stop" in box.synapse("uninstall", "--all").err
    assert not box.run("grep", "-r", "Quaxelbrunn", box.home).out
