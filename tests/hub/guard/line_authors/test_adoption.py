"""Tests `adopt`, which corrects the writer of uncommitted lines but cannot be used to avoid an approval."""

import pytest

from tests.hub.watch.watching import recorded


@pytest.fixture
def pair(box, repo, claude):
    agents = claude("one"), claude("two")
    for agent in agents:
        agent.event("UserPromptSubmit", prompt="work")
    return agents


def writers(box):
    return {
        one["writer"]: [file["path"] for file in one["files"]]
        for one in box.synapse("diff", "--json").json()["writers"]
    }


def claims(box):
    return {(claim["owner"], *claim["paths"]) for claim in box.synapse("status", "--json").json()["claims"]}


def generate(box, *agents):
    """Somebody changes src/a.py while each of the agents runs a program that may write anything."""
    calls = [agent.begin_command("make generate") for agent in agents]
    box.write("src/a.py", "a = 1\ngenerated = True\n")
    for agent, call in zip(agents, calls, strict=True):
        agent.end(call)


def advice_to_adopt(outcome):
    return next(line for line in outcome.refusal.splitlines() if "adopt" in line).partition(":  ")[2]


def test_the_user_can_reassign_lines_and_the_claims_follow(box, repo, pair):
    one, two = pair
    one.append("src/a.py")
    one.append("src/b.py")
    before = box.done("git", "diff")
    assert "are claude-2's now" in box.done("synapse-git", "adopt", "claude-1", "src/a.py", "--to", "claude-2")
    assert writers(box) == {"claude-1": ["src/b.py"], "claude-2": ["src/a.py"]}
    assert claims(box) == {("claude-1", "src/b.py"), ("claude-2", "src/a.py")}
    assert "src/a.py yours" in two.run("true").text
    assert box.synapse("adopt", "claude-1", "--json").json()["adopted"] == ["src/b.py"]
    assert (writers(box)["you"], box.done("git", "diff")) == (["src/b.py"], before)
    log = box.synapse("log").out
    assert "gave claude-1's changes in src/a.py to claude-2" in log
    assert "adopted claude-1's changes in src/b.py" in log
    assert two.dry_run("git restore src/a.py").decision == "allow"
    box.done("synapse-git", "adopt", "claude-2")
    assert claims(box) == set()


def test_refusing_an_edit_of_a_line_with_a_guessed_writer_advises_adopt(box, pair):
    one, two = pair
    one.edit("src/a.py", "a = 1", "a = 2")  # this claims the file, and so protects the guess too
    call = one.begin_command("make generate")
    box.write("src/a.py", "a = 2\ngenerated = True\n")
    one.end(call)
    one.event("Stop")
    about_sure_line = two.edit("src/a.py", "a = 2\n", "", check=False).refusal
    assert "adopt" not in about_sure_line.replace(f"adopt {one.name} --take-over", "")
    two.run(advice_to_adopt(two.edit("src/a.py", "generated = True\n", "", check=False)))
    two.edit("src/a.py", "generated = True\n", "")


def test_adopted_uncertain_lines_can_be_committed_but_not_freely_discarded(box, pair):
    one, two = pair
    generate(box, one, two)
    two.run("synapse-git adopt 'claude-1 or claude-2'")
    assert writers(box) == {"claude-2": ["src/a.py"]}
    for discard in ("git reset -q --hard", "git restore src/a.py"):
        assert two.run(discard, check=False).question
    two.run("git commit -qam generated")


def test_lines_with_a_guessed_writer_are_adopted_only_from_an_idle_agent(box, repo, pair):
    one, two = pair
    generate(box, one)
    adopt = advice_to_adopt(two.run("git restore src/a.py", check=False))
    assert "NOT_OWNER" in two.run(adopt, check=False).text
    one.event("Stop")
    two.run(adopt)
    assert two.run("git restore src/a.py", check=False).decision == "deny"
    two.run("synapse-git undo claude-2 -- src/a.py", check=False)
    assert "generated" in (repo / "src/a.py").read_text()
    two.run("synapse-git commit -m generated")


def test_an_agent_cannot_adopt_others_certain_lines_or_give_lines_away(box, repo, pair):
    one, two = pair
    one.append("src/a.py")
    two.append("src/two.py")
    one.event("Stop")
    box.write("src/b.py", "by hand\n")
    recorded(box)
    before = writers(box)
    for words in ("claude-1", "you", "claude-2 --to claude-1", "claude-1 --to you"):
        refused = two.run(f"synapse-git adopt {words}", check=False)
        assert (refused.status, "NOT_OWNER" in refused.text) == (1, True), words
    assert writers(box) == before


@pytest.mark.parametrize(
    "words",
    [["nobody"], ["you"], ["you", "--to", "claude-9"], ["you", "--to", ""], ["you", "typo", "--to", "claude-1"]],
)
def test_a_mistyped_name_or_path_changes_nothing(box, pair, words):
    box.write("src/b.py", "by hand\n")
    assert box.synapse("adopt", *words).code == 2
    assert writers(box) == {"you": ["src/b.py"]}


def test_split_moves_adopted_lines_along_with_the_agents_own(box, repo, claude):
    ended = claude("one")
    ended.append("src/a.py")
    ended.end_session()
    agent = claude("two")
    agent.append("src/b.py")
    agent.run(f"synapse-git adopt {ended.name}")
    agent.run("synapse-git split cart")
    assert box.done("git", "status", "--porcelain", "--untracked-files=no") == ""
    assert box.done("git", "-C", "../repo-cart", "diff", "--name-only").split() == ["src/a.py", "src/b.py"]
