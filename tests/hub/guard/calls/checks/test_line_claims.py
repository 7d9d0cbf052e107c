"""An automatic claim protects only its holder's lines against other agents that have hooks.

Against everybody else, it protects the whole file.
"""

import pytest

from synapse_git.repo.settings import SHARE
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until

FILE = "src/long.py"
COMMITTED = "".join(f"line({number})\n" for number in range(1, 13))


@pytest.fixture
def pair(box, repo):
    """The first agent is working, and has changed the second line."""
    box.write(FILE, COMMITTED)
    box.done("sh", "-c", "git add . && git commit -qm long")
    box.done("synapse-git", "agents", "install", "claude")
    one, two = SimulatedAgent(box, repo, "s1"), SimulatedAgent(box, repo, "s2")
    one.edit(FILE, "line(2)\n", "send(body)\n")
    return one, two


def holders(box):
    return [claim["owner"] for claim in box.synapse("status", "--json").json()["claims"]]


def test_each_agent_commits_its_own_lines_and_the_claim_passes_on(box, pair):
    one, two = pair
    assert "Stop: you changed" not in two.edit(FILE, "line(9)\n", "by two\n").told
    assert holders(box) == ["claude-1"]
    for agent, other in ((one, "claude-2"), (two, "claude-1")):
        denied = agent.run(f"git add {FILE} && git commit -qm both", check=False).refusal
        assert "SCOPE_CONFLICT" in denied and "synapse-git commit -m" in denied and f"{other} is working" in denied
    one.edit("src/a.py", "a", "only by one")
    assert "synapse-git commit -m" in two.run("git commit -qam all", check=False).result.err
    assert box.done("git", "diff", "--cached") == ""

    assert two.run(f"printf 's\\nn\\ny\\n' | git add -p {FILE} && git commit -qm two").ok
    assert box.done("git", "show", f"HEAD:{FILE}") == COMMITTED.replace("line(9)", "by two")
    two.edit(FILE, "line(7)\n", "more by two\n")
    assert one.run("synapse-git commit -m one").ok
    assert holders(box) == ["claude-2"]


def test_a_refusal_names_all_writers_and_calls_no_idle_one_working(box, repo, pair):
    one, two = pair
    two.edit(FILE, "line(9)\n", "by two\n")
    one.event("Stop")
    three = SimulatedAgent(box, repo, "s3")
    denied = three.run(f"git checkout {FILE}", check=False).refusal
    assert f"{FILE} (claude-1 and claude-2)" in denied
    refusals = [denied, three.run("git commit -qam all", check=False).refusal]
    box.done("git", "config", "synapse.guard.share", "false")
    for refusal in refusals:
        assert "SCOPE_CONFLICT" in refusal and "claude-2 is working" in refusal and "claude-1 is working" not in refusal
    refusal = three.edit(FILE, "line(5)", "by three", check=False).refusal
    assert "SCOPE_CONFLICT" in refusal and "claude-1 is idle" in refusal and "is working" not in refusal


def test_the_holders_line_may_be_cut_after_it_is_copied(box, pair):
    """The copy in the new file still belongs to the holder."""
    one, two = pair
    block = "line(1)\nsend(body)\nline(3)\n"
    assert "SCOPE_CONFLICT" in two.edit(FILE, block, "import part\n", check=False).refusal
    two.write("src/part.py", block)
    assert "SCOPE_CONFLICT" in two.edit(FILE, "(body)", "(escape(body))", check=False).refusal
    assert "SCOPE_CONFLICT" in two.write(FILE, COMMITTED, check=False).refusal

    assert "took away" not in two.edit(FILE, block, "import part\n").told

    assert "rewritten" not in one.run("true").told
    assert "+send(body)" in box.done("synapse-git", "diff", "claude-1", "--", "src/part.py")
    assert "send(body)" not in box.done("synapse-git", "diff", "claude-2")


def test_a_move_and_anothers_edit_of_the_moved_code_commit_separately(box, repo):
    head, function = "import os\n", "def send(body):\n    check(body)\n    post(body)\n"
    box.write(FILE, head + function)
    box.done("sh", "-c", "git add . && git commit -qm send")
    box.done("synapse-git", "agents", "install", "claude")
    one, two = SimulatedAgent(box, repo, "s1"), SimulatedAgent(box, repo, "s2")
    one.edit(FILE, "post(body)", "post(body, retries=3)")
    two.write("src/part.py", moved := function.replace("post(body)", "post(body, retries=3)"))
    two.edit(FILE, moved, "from part import send\n")
    one.event("Stop")

    two.run("synapse-git commit -m two")
    assert box.done("git", "show", "HEAD:src/part.py") == function

    one.run("synapse-git commit -m one")
    assert (box.done("git", "show", "HEAD:src/part.py"), box.done("git", "status", "--porcelain")) == (moved, "")


def test_an_agent_is_not_advised_to_wait_for_an_idle_one(box, pair):
    one, two = pair
    one.write("src/new.py", "def new():\n    pass\n")
    two.edit("src/new.py", "    pass\n", "    log()\n    pass\n")
    assert "check --wait" in two.run("synapse-git commit -m two", check=False).result.err
    one.event("Stop")
    refusal = two.run("synapse-git commit -m two", check=False).result.err
    assert (
        "claude-1 is idle" in refusal and "asks the user, to commit all together" in refusal and "--wait" not in refusal
    )


def test_a_released_file_passes_on_and_its_old_holders_lines_stay_protected(box, pair):
    one, two = pair
    two.edit(FILE, "line(9)\n", "by two\n")
    assert one.run(f"synapse-git release {FILE}").ok
    until(lambda: holders(box) == ["claude-2"])
    assert "SCOPE_CONFLICT" in one.edit(FILE, "by two\n", "", check=False).refusal
    assert "claude-1 is working" in two.edit(FILE, "send(body)\n", "", check=False).refusal

    assert two.run(f"synapse-git claim {FILE} -t mine").ok
    for old in ("by two\n", "line(4)\n"):
        assert "held by claude-2" in one.edit(FILE, old, "", check=False).refusal


@pytest.mark.parametrize("is_exclusive", [False, True])
def test_a_release_frees_the_file_but_not_the_uncommitted_lines(box, pair, is_exclusive):
    one, two = pair
    if is_exclusive:
        box.done("git", "config", SHARE.key, f"!{FILE}")
        assert two.edit(FILE, "line(9)\n", "by two\n", check=False).refusal
    one.run("synapse-git release --all")
    for free_line in ("line(9)\n", "line(11)\n"):  # the first edit claims the file
        assert "claude-1" in two.edit(FILE, "send(body)\n", "line(2)\n", check=False).refusal
        assert "claude-1" in two.write(FILE, COMMITTED, check=False).refusal
        assert "claude-1" in two.dry_run(f"sed -i /send/d {FILE}").refusal
        assert two.edit(FILE, free_line, "by two\n").ok


def test_a_rename_is_reported_once_and_rewrites_need_an_idle_holder(box, pair):
    one, two = pair
    assert "SCOPE_CONFLICT" in two.edit(FILE, "send(", "post(", check=False).refusal
    two.write("src/mail.py", "def send(body): ...\n")
    two.edit("src/mail.py", "send(", "post(")
    two.edit(FILE, "send(", "post(")
    assert two.run("rm src/mail.py").ok
    assert f"claude-2 touched up your lines in {FILE} (send to post)" in one.run("true").told
    two.edit(FILE, "line(9)\n", "by two\n")
    assert "touched up" not in one.run("true").told

    denied = two.edit(FILE, "(body)", "(escape(body))", check=False).refusal
    assert "SCOPE_CONFLICT" in denied and "claude-1 is working" in denied and "None of this call ran" in denied
    one.event("Stop")
    assert "claude-1 is idle" in two.run(f"synapse-git check --wait 1h {FILE}", check=False).result.text
    for removal in (two.edit(FILE, "post(body)\n", "", check=False), two.write(FILE, "all new\n", check=False)):
        assert "claude-1 is idle" in removal.refusal and "synapse-git send" not in removal.refusal

    assert "committed together" in two.edit(FILE, "(body)", "(escape(body))").told
    assert f"claude-2 changed {FILE}" in box.done("synapse-git", "log")
    together = two.run("synapse-git commit -m two", check=False).result.err.rpartition(": ")[2]
    assert two.run(together).ok
    assert box.done("git", "status", "--porcelain") == ""


def test_a_running_command_does_not_block_edits_of_its_lines(box, pair):
    one, two = pair
    call = two.begin_command(f"perl -pi -e s/line/row/ {FILE} && make test")
    two.shell(f"perl -pi -e s/line/row/ {FILE}")
    assert one.edit(FILE, "row(5)", "row(5, wide)").ok
    two.end(call)
    assert one.run("synapse-git commit -m one").ok
    assert box.done("git", "show", f"HEAD:{FILE}").count("row") == 1
    assert two.run("git commit -qam two").ok


def test_recover_restores_lines_that_a_fixer_overwrote_to_their_owners(box, pair):
    """The fixer read the file before the other two agents wrote.

    Their new brackets and blank lines look alike, and must still return to the right agent.
    """
    one, two = pair
    fixer = SimulatedAgent(box, box.cwd, "s3")
    one.edit(FILE, "send(body)\n", "send(body)\nvar kept = 1\n")
    stale = (box.cwd / FILE).read_text()
    with fixer.calling("Bash", command=f"npx eslint --fix {FILE}"):
        for agent, number in ((one, 4), (two, 7), (one, 10)):
            agent.edit(FILE, f"line({number})\n", f"line({number})\n\nfunction f{number}() {{\n  go({number})\n}}\n")
        whole = (box.cwd / FILE).read_text()
        before = [box.synapse("diff", agent.name).out for agent in pair]
        box.write(FILE, stale.replace("var", "const"))

    assert "rewrote" not in fixer.run(f"synapse-git recover {FILE}").told
    assert (box.cwd / FILE).read_text() == whole.replace("var", "const")
    for agent, patch in zip(pair, before, strict=True):
        hunks = box.synapse("diff", agent.name).out.partition("@@")[2]
        assert hunks == patch.partition("@@")[2].replace("var", "const")
    assert "synapse-git recover" not in two.heard_by_next_call()


def test_a_working_agents_line_may_be_extended_and_corrections_are_reported(box, repo, pair):
    one, two = pair
    assert (
        "a call or list that is already committed" in two.edit(FILE, "(body)", "(body, retries=3)", check=False).refusal
    )
    one.edit(FILE, "line(5)", "line(5, loud)")
    assert "add arguments or items" in two.edit(FILE, "loud)", "not loud)", check=False).refusal
    assert "rewrote" not in two.edit(FILE, "loud)", "loud, retries=3)").told
    assert "rewritten" not in one.run("true").told
    told = SimulatedAgent(box, repo, "s3").run(f"perl -pi -e 's/loud/not loud/' {FILE}").told
    assert "rewrote uncommitted lines of claude-1" in told and "lines of claude-2" not in told
    assert "claude-3 has rewritten" in one.run("true").told
