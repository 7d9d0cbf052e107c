"""Tests that each line keeps its writer when a stash entry is applied a second time."""


def test_the_users_line_keeps_its_writer_when_a_stash_is_applied_twice(box, repo, claude):
    box.done("git", "worktree", "add", "-q", "--detach", "../other")
    agent = claude("one")
    agent.event("UserPromptSubmit", prompt="tidy up")
    agent.append("src/b.py", "own = by(agent)")
    box.done("sh", "-c", "echo 'mine = typed_by_hand()' >>src/a.py")
    agent.run("git stash -q", yes=True)
    box.done("git", "-C", "../other", "stash", "apply", "-q")
    assert "+mine" in box.done("synapse-git", "-C", "../other", "diff", "you")
    agent.run("git stash pop -q")
    yours, its = (box.done("synapse-git", "diff", writer) for writer in ("you", "claude-1"))
    assert "+mine" in yours and "+mine" not in its and "+own" in its
