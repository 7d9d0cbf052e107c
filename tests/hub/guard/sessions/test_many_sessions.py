"""Sessions that follow one another, as in a loop or an SDK's threads."""

import re


def test_a_refusal_does_not_grow_with_each_session_and_its_advice_works(box, repo, claude):
    refusals = []
    for number in range(5):
        agent = claude(f"pass-{number}")
        agent.event("UserPromptSubmit", prompt=f"do item {number}")
        if number > 2:
            agent.write("item.txt", f"{number}\n")
            refusals.append(agent.run("git add -A && git commit -qm item", check=False).text)
        if number < 4:
            agent.run(f"rm -f item.txt; echo {number} >>progress.txt")
            agent.exit()
    assert refusals[0].count("claude-") >= refusals[1].count("claude-")
    agent.run(re.search("git add -- .*", refusals[1])[0])
    agent.run("git add -A && git commit -qm item")


def test_the_advice_to_keep_commits_works_when_its_usual_name_is_taken(box, repo, claude):
    box.done("sh", "-c", "git clone -q --bare . ../origin && git remote add origin ../origin && git fetch -q")
    box.done("sh", "-c", "git switch -qc trial && git branch trial-kept && echo x >x && git add x && git commit -qm x")
    agent, drop = claude("next"), "git reset -q --hard HEAD~1"
    agent.env = {"CLAUDE_CODE_SESSION_ATTENDED": "0"}
    refusal = agent.run(drop, check=False).text
    assert "trial-kept-" in refusal
    agent.run(re.search("git branch .*", refusal)[0])
    agent.run(drop)


def test_a_resumed_session_asks_before_removing_a_later_sessions_file(box, repo, claude):
    """The other session ran between this session's turns, so its file does not count as left over."""
    for session, path in (("one", "login.txt"), ("two", "search.txt")):
        thread = claude(session)
        thread.write(path, session)
        thread.exit()
    assert claude("one", source="resume").dry_run("rm search.txt").question
