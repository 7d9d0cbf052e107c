"""An agent forces a path out of the user's claims."""

FORCE = "synapse-git release a.txt --force --reason needed"


def test_one_approval_frees_a_path_that_two_claims_list(box, claude):
    agent = claude("agent")
    for task in ("one", "two"):
        box.done("synapse-git", "claim", "a.txt", f"{task}.txt", "-t", task)
    assert "NOT_OWNER" in agent.run(FORCE, check=False).text
    assert box.synapse("check", "a.txt", agent="cy").code == 1
    assert "would take a.txt (a part of task one) away" in agent.run(FORCE, yes=True).question
    assert box.synapse("check", "a.txt", agent="cy").code == 0
    assert box.synapse("check", "one.txt", agent="cy").code == box.synapse("check", "two.txt", agent="cy").code == 1
