"""`diff`, `undo` and `commit` with a hub, the guard and agents' hooks."""

import json
import shlex
import shutil
import subprocess

import pytest

from tests.changes.recorded import numbered
from tests.faults.scale import variants
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS
from tests.support.hooking import script

_UNSHARE = ("unshare", "-Urmpf", "--mount-proc", "--kill-child")
_ENTER = 'mount --bind "$1" "$1" && mount -o remount,ro,bind "$1" && mount -t tmpfs none "$2" && shift 2 && "$@"'


@pytest.fixture
def one(box, repo):
    """The agent claude-1, which has edited long.txt. The user has an unfinished line in the same file."""
    box.write("long.txt", numbered())
    box.done("sh", "-c", "git add . && git commit -qm long")
    box.done("synapse-git", "agents", "install", "claude")
    box.write("long.txt", numbered().replace("line 2\n", "by hand\n"))
    agent = SimulatedAgent(box, repo, "s1")
    agent.edit("long.txt", "line 9", "by one")
    return agent


def test_agent_is_notified_when_a_turns_undo_is_reversed(box, one):
    """The agent's lines from an earlier turn stay in the file, and must not be mistaken for the reversal."""
    one.event("UserPromptSubmit", prompt="More")
    one.edit("long.txt", "line 5", "later")
    told = box.done("synapse-git", "undo", "claude-1", "--last")
    heard = one.run("true").told
    assert "has undone" in heard and "are back" not in heard

    box.done(*shlex.split(told.partition("Reverse it: ")[2]))

    assert "your changes in long.txt are back" in one.run("true").told


def test_undo_notifies_the_agent_releases_claims_and_is_reversible(box, repo, one):
    """Another agent may not undo or commit these changes, and the undo is not recorded as a loss."""
    two = SimulatedAgent(box, repo, "s2")
    two.edit("src/b.py", "b", "two")
    before = box.done("git", "diff")
    for line in ("undo claude-1", "commit -m x --of claude-1", "undo claude-1 --agent claude-1"):
        assert "NOT_OWNER" in two.run(f"synapse-git {line}", check=False).refusal
        script = box.write("script.sh", f"synapse-git {line}", cwd=box.home)
        ended = two.run(f"sh {script}", check=False).result
        assert ended.code == 1 and "NOT_OWNER" in ended.err
    assert not two.run("synapse-git undo you", check=False).ok
    assert box.done("git", "diff") == before
    owners = box.done("synapse-git", "diff")

    told = box.done("synapse-git", "undo", "claude-1")

    assert (repo / "long.txt").read_text() == numbered().replace("line 2\n", "by hand\n")
    assert "has undone your uncommitted changes in long.txt" in one.edit("src/a.py", "a", "one").told
    claims = json.dumps(box.synapse("status", "--json").json()["claims"])
    assert "long.txt" not in claims and "src/b.py" in claims
    assert "lost" not in box.done("synapse-git", "log") + box.done("synapse-git", "status")
    call = one.run("synapse-git undo claude-1")
    ended, heard = call.result, call.told
    assert ended.code == 0 and "src/a.py: restored to HEAD" in ended.out and "undone" not in heard
    box.done(*shlex.split(told.partition("Reverse it: ")[2]))
    assert box.done("synapse-git", "diff") == owners
    assert "your changes in long.txt are back" in one.run("true").told
    assert "are back" not in one.run("true").told


def test_a_hooks_fix_is_committed_without_the_users_overlapping_line(box, repo, one):
    """The pre-commit hook runs in a private copy, and also reformats the line that the user has changed."""
    box.env["TMPDIR"] = str(box.home)
    script(repo / ".git/hooks/pre-commit", "git show :long.txt | sed 's/$/;/' >long.txt; git add long.txt")
    box.done("synapse-git", "install")
    box.done("synapse-git", "claim", "docs", agent="bob")
    one.call("Bash", {"command": "./generate"}, lambda: box.write("docs/new.md"))

    ended = one.run("synapse-git commit -m one -- long.txt").result

    fixed = numbered().replace("line 9", "by one").replace("\n", ";\n")
    assert "overlap others' changes in long.txt" in ended.err
    assert box.done("git", "show", "HEAD:long.txt") == fixed
    assert (repo / "long.txt").read_text() == fixed.replace("line 2;", "by hand")
    assert "-line 2;\n+by hand" in box.done("synapse-git", "diff", "you")

    script(repo / ".git/hooks/pre-commit", "true")
    one.edit("long.txt", "line 7", "again")
    assert "held by bob" in one.run("synapse-git commit -m two", check=False).result.err


def test_commit_works_with_a_stashing_hook_but_respects_claims(box, repo, one):
    box.env["TMPDIR"] = str(box.home)
    # A private copy cannot use this hooks path, so the hook runs in the checkout.
    box.done("git", "config", "core.hooksPath", repo)
    box.write(".git/info/exclude", "pre-commit\n")
    script(repo / "pre-commit", "git diff >.git/aside; git checkout -- .; sleep 0.5; git apply .git/aside")
    box.done("synapse-git", "install")
    box.done("synapse-git", "claim", "docs", agent="bob")
    one.call("Bash", {"command": "./generate"}, lambda: box.write("docs/new.md"))
    ended = one.run("synapse-git commit -m one", check=False).result
    assert ended.code == 1 and "held by bob" in ended.err

    call = one.run("synapse-git commit -m one -- long.txt")
    ended, heard = call.result, call.told

    assert ended.code == 0 and "the changes by the user stay uncommitted" in ended.out, ended.text
    assert "took away" not in heard
    assert box.done("git", "show", "HEAD:long.txt") == numbered().replace("line 9", "by one")
    assert box.done("git", "status", "--porcelain", "long.txt") == " M long.txt\n"
    assert "+by hand" in box.done("synapse-git", "diff", "you")


@pytest.mark.skipif(
    not shutil.which("unshare") or subprocess.run([*_UNSHARE, "true"], capture_output=True).returncode != 0,
    reason="no namespaces here",
)
def test_diff_and_commit_work_in_a_sandbox_with_a_read_only_home_and_no_socket(box, repo, one):
    sandbox = (*_UNSHARE, "sh", "-c", _ENTER, "sh", box.home, box.env["XDG_RUNTIME_DIR"])

    def in_sandbox(line):
        with one.calling("Bash", command=line):
            return box.run(*sandbox, "sh", "-c", line, env=one.shell_env)

    ended = in_sandbox("synapse-git undo claude-1")
    assert ended.code == 4 and "outside the sandbox" in ended.err, ended.text
    ended = in_sandbox("synapse-git diff claude-1 && synapse-git commit -m one")
    assert ended.code == 0 and "+by one" in ended.out, ended.text
    assert box.done("git", "status", "--porcelain", "--untracked-files=no") == " M long.txt\n"
    assert box.done("git", "show", "HEAD:long.txt") == numbered().replace("line 9", "by one")
    box.stop_hub()
    ended = box.run(*sandbox, PROGRAMS / "synapse-git", "diff", "you", env=one.shell_env)
    assert (ended.code, "+by hand" in ended.out, "may be missing" in ended.err) == (0, True, True), ended.text
    ended = box.run(*sandbox, PROGRAMS / "synapse-git", "commit", "-m", "x")
    assert ended.code == 4 and "run the command outside" in ended.err, ended.text


def test_work_in_a_submodule_is_pointed_out(box, repo, one):
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "add", "-q", box.init("../lib"), "lib")
    one.edit("lib/src/a.py", "a", "inner")
    ended = box.synapse("diff", "claude-1")
    assert "inner" not in ended.out
    assert "+inner" in box.done(*shlex.split(ended.err.partition("submodule lib: ")[2]))
    box.done("synapse-git", "-C", "lib", "undo", "claude-1")
    assert box.done("git", "-C", "lib", "status", "--porcelain") == ""


def test_commit_releases_the_claim_although_others_lines_remain(box, repo, one):
    """The second agent's edit would raise if the first agent still held the file."""
    assert one.run("synapse-git commit -m one").ok
    one.run("true")
    SimulatedAgent(box, repo, "s2").edit("long.txt", "line 7", "by two")


def test_user_gets_no_warning_when_committing_an_agents_work(box, repo, one):
    ended = box.synapse("commit", "-m", "x", "--of", "claude-1")
    assert ended.code == 0 and "still working" not in ended.text


def test_a_refused_commit_suggests_leaving_out_the_claimed_file(box, repo, one):
    box.done("git", "config", "synapse.guard.share", "false", cwd=repo)
    two = SimulatedAgent(box, repo, "s2")
    two.edit("src/b.py", "b", "two")
    script(box.home / "format", "sed 's/line 5/Line 5/' long.txt >~/formatted && cp ~/formatted long.txt")
    two.run("~/format")
    refused = two.run("synapse-git commit -m two", check=False).result
    way = refused.err.partition("Commit the rest:  ")[2].splitlines()[0]
    assert two.run(way).ok
    assert box.done("git", "show", "--format=", "--name-only").split() == ["src/b.py"]


def test_an_agent_commits_a_file_rename_without_the_users_line(box, repo, one):
    one.run("git mv long.txt moved.txt")
    ended = one.run("synapse-git commit -m one", check=False).result
    assert ended.code == 0, ended.text
    assert box.done("git", "show", "HEAD:moved.txt") == numbered().replace("line 9", "by one")
    assert "-line 2\n+by hand\n" in box.done("synapse-git", "diff", "you")


@pytest.mark.parametrize("line", variants(["undo claude-1", "commit -m work", "split cart"], short=["undo claude-1"]))
def test_a_new_hard_link_to_a_changed_file_blocks_no_command(box, repo, one, line):
    box.done("synapse-git", "diff")
    (box.home / "link").hardlink_to(repo / "long.txt")
    one.run(f"synapse-git {line}")
    assert "+by one" not in box.done("git", "diff", "HEAD")


def test_a_file_rename_protects_only_the_movers_own_lines(box, repo, one):
    """Another agent may still change the committed lines of the renamed file."""
    one.run("git mv long.txt moved.txt")
    two = SimulatedAgent(box, repo, "s2")
    removal = "text = open('moved.txt').read(); open('moved.txt', 'w').write(text.replace('line 7' + chr(10), ''))"

    two.edit("moved.txt", "line 4\n", "something else entirely\n")
    told = two.run("sed -i /^line.6/d moved.txt").told + two.run(f"python3 -c {shlex.quote(removal)}").told

    assert "line 7" not in (repo / "moved.txt").read_text()
    assert "took away" not in told + box.done("synapse-git", "log") and "rewrote" not in told
    assert "SCOPE_CONFLICT" in two.dry_run("sed -i /^by.one/d moved.txt").refusal
    box.done("synapse-git", "undo", two.name)
    assert (repo / "moved.txt").read_text() == numbered().replace("line 2\n", "by hand\n").replace("line 9", "by one")


def test_a_users_save_during_the_commit_hook_stays_the_users(box, repo, one):
    box.env["TMPDIR"] = str(box.home)
    # The hook sleeps, because a change just before Git starts would be attributed to the commit.
    script(repo / ".git/hooks/pre-commit", f"echo saved >>'{repo}/long.txt'; sleep 1")
    box.done("synapse-git", "install")
    one.run("synapse-git commit -m one")
    assert "+saved" in box.done("synapse-git", "diff", "you")


def test_retried_commit_omits_hook_output_from_another_agents_draft(box, repo, one):
    """The hook generates files from every draft and stages them all, so the commit is retried in a private copy."""
    box.env["TMPDIR"] = str(box.home)
    script(repo / ".git/hooks/pre-commit", 'for file in *.in; do cp "$file" "$file.out"; done; git add -A')
    box.done("synapse-git", "install")
    one.run("synapse-git commit --no-verify -m first")
    SimulatedAgent(box, repo, "s2").run("echo draft >two.in")
    one.run("echo done >one.in")

    ended = one.run("echo second | synapse-git commit -q -F -").result

    assert box.done("git", "show", "--format=%s", "--name-only").split() == ["second", "one.in", "one.in.out"]
    assert "Ignore its advice" in ended.err and "the second attempt has made the commit" in ended.err
    assert "synapse-git-message-" not in ended.err
