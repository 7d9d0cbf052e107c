"""``uninstall --all`` leaves no prompt behind."""

from synapse_git.agents import agent_tasks


def test_it_deletes_the_prompts_and_says_that_the_hub_still_runs(box, repo):
    agent_tasks.put(box.env, "claude-1", agent_tasks.AgentTask().with_prompt("The customer is Quaxelbrunn"))
    assert box.run("grep", "-r", "Quaxelbrunn", box.home).out
    assert "synapse-git hub stop" in box.synapse("uninstall", "--all").err
    assert not box.run("grep", "-r", "Quaxelbrunn", box.home).out
