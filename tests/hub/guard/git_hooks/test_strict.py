"""Tests ``install --strict``, which also checks ref updates, and so catches commits that skip the commit hooks."""

from pathlib import Path

import pytest

from tests.support.box import Box
from tests.support.hooking import act, allowed, claim, log, refused, script

KEPT = "hooks.kept-by-synapse-git/reference-transaction"


@pytest.fixture
def held(box: Box, repo: Path) -> Path:
    """A repository in strict mode in which bob holds ``src/b.py``."""
    act(box, "install", strict=True)
    claim(box, "bob", "src/b.py")
    return repo


def _commit(box: Box, path: str, *parents: str, text: str = "plumbed\n", cwd: Path | None = None) -> str:
    """Create a commit that changes ``path`` with plumbing, without moving any ref, and return its id."""
    box.write(path, text, cwd=cwd)
    box.done("git", "add", path, cwd=cwd)
    tree = box.done("git", "write-tree", cwd=cwd).strip()
    given = [*("-p", parent) for parent in parents or ("HEAD",)]
    made = box.done("git", "commit-tree", *given, "-m", "plumbed", tree, cwd=cwd).strip()
    box.done("git", "reset", "-q", "--hard", cwd=cwd)
    return made


@pytest.mark.parametrize("ref", ["HEAD", "refs/heads/main"])
def test_plumbing_is_refused(box: Box, held: Path, ref: str) -> None:
    """Moving the branch to a commit made with plumbing is refused, and HEAD stays where it was."""
    head = box.done("git", "rev-parse", "HEAD")
    made = _commit(box, "src/b.py")
    refused(box.git("update-ref", ref, made, agent="ana"), "src/b.py")
    refused(box.git("update-ref", ref, made, head.strip(), agent="ana"), "src/b.py")
    assert box.done("git", "rev-parse", "HEAD") == head
    allowed(box.git("update-ref", ref, _commit(box, "src/a.py"), agent="ana"))
    allowed(box.git("update-ref", ref, _commit(box, "src/b.py"), agent="bob"))


def test_another_worktrees_branch_is_judged_by_that_worktrees_claims(box: Box, held: Path) -> None:
    linked = held.parent / "linked"
    box.done("git", "worktree", "add", "-q", linked, "-b", "side")
    made = _commit(box, "src/b.py")
    allowed(box.git("update-ref", "refs/heads/side", made, agent="ana"))
    claim(box, "bob", "src/a.py", cwd=linked, task="t2")
    made = _commit(box, "src/a.py")
    refused(box.git("update-ref", "refs/heads/side", made, agent="ana"), "src/a.py")


def test_another_checkouts_head_is_guarded_under_its_cross_worktree_name(box: Box, held: Path) -> None:
    """The names are ``worktrees/NAME/HEAD`` and ``main-worktree/HEAD``."""
    linked = held.parent / "linked"
    box.done("git", "worktree", "add", "-q", "--detach", linked)
    claim(box, "bob", "src/a.py", cwd=linked, task="t2")
    head = box.done("git", "rev-parse", "HEAD").strip()
    taken, free = _commit(box, "src/a.py", head), _commit(box, "src/b.py", head)
    refused(box.git("update-ref", "worktrees/linked/HEAD", taken, agent="ana"), "src/a.py")
    allowed(box.git("update-ref", "worktrees/linked/HEAD", free, agent="ana"))
    box.done("git", "checkout", "-q", "--detach", agent="bob")
    made = _commit(box, "src/b.py", head, text="again\n")
    refused(box.git("update-ref", "main-worktree/HEAD", made, agent="ana", cwd=linked), "src/b.py")


def test_a_submodule_is_judged_in_its_superproject_from_anywhere(box: Box, held: Path) -> None:
    """A linked worktree of the submodule has separate claims. Each checkout moves the other's branch here."""
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "--quiet", "add", box.init("../seed"), "lib")
    act(box, "install", held / "lib", strict=True)
    inner, linked = held / "lib", held.parent / "linked"
    box.done("git", "worktree", "add", "-q", linked, "-b", "side", cwd=inner)
    claim(box, "bob", "lib/src/a.py", task="t2")
    claim(box, "bob", "src/b.py", cwd=linked, task="t3")
    for ref, there, taken, free in (("main", linked, "src/a.py", "src/b.py"), ("side", inner, "src/b.py", "src/a.py")):
        made = {path: _commit(box, path, text=ref, cwd=inner) for path in (taken, free)}
        refused(box.git("update-ref", f"refs/heads/{ref}", made[taken], agent="ana", cwd=there), taken)
        allowed(box.git("update-ref", f"refs/heads/{ref}", made[free], agent="ana", cwd=there))
    # Git runs plumbing and its hooks in the current directory, which need not be the checkout.
    git_dir, head = held / ".git/modules/lib", box.done("git", "rev-parse", "HEAD", cwd=inner).strip()
    made = {path: _commit(box, path, head, text="again\n", cwd=inner) for path in ("src/a.py", "src/b.py")}
    for there in (box.home, linked, git_dir, git_dir / "refs"):
        ended = box.git("--git-dir", git_dir, "update-ref", "HEAD", made["src/a.py"], head, agent="ana", cwd=there)
        refused(ended, "lib/src/a.py")
    allowed(box.git("--git-dir", git_dir, "update-ref", "HEAD", made["src/b.py"], head, agent="ana", cwd=box.home))


def test_refs_that_are_not_checked_out_can_be_changed_freely(box: Box, held: Path) -> None:
    """Updating them changes no files."""
    made = _commit(box, "src/b.py")
    allowed(box.git("branch", "other", made, agent="ana"))
    allowed(box.git("tag", "mark", made, agent="ana"))
    allowed(box.git("update-ref", "-d", "refs/heads/other", agent="ana"))


def test_resetting_to_known_commits_is_allowed(box: Box, held: Path) -> None:
    """Commits that a ref or reflog knows were judged when they were made."""
    box.write("src/b.py")
    allowed(box.git("commit", "-qam", "x", agent="bob"))
    allowed(box.git("reset", "-q", "--hard", "HEAD~1", agent="ana"))
    allowed(box.git("reset", "-q", "--hard", "HEAD@{1}", agent="ana"))


def test_a_fast_forward_to_a_fetched_commit_is_allowed(box: Box, held: Path) -> None:
    """Only FETCH_HEAD names the commit, but it was made in another repository."""
    box.done("git", "clone", "-q", held, "../clone")
    clone = held.parent / "clone"
    box.write("src/b.py", cwd=clone)
    box.done("git", "commit", "-qam", "elsewhere", cwd=clone)
    allowed(box.git("pull", "-q", "--ff-only", "../clone", "main", agent="ana"))
    assert box.done("git", "log", "-1", "--format=%s") == "elsewhere\n"


def test_a_bare_sibling_with_the_same_name_counts_as_another_repository(box: Box, held: Path) -> None:
    """FETCH_HEAD has the same text for ``../api.git`` as for ``../api``."""
    remote = f"../{held.name}.git"
    box.done("git", "clone", "-q", "--bare", held, remote)
    box.done("git", "clone", "-q", remote, "../clone")
    clone = held.parent / "clone"
    box.write("src/b.py", cwd=clone)
    box.done("git", "commit", "-qam", "elsewhere", cwd=clone)
    box.done("git", "push", "-q", cwd=clone)
    allowed(box.git("pull", "-q", "--ff-only", remote, "main", agent="ana"))
    assert box.done("git", "log", "-1", "--format=%s") == "elsewhere\n"


@pytest.mark.parametrize("url", [".", ".git", "{root}", "{root}/.git", "file://{root}", "../linked", "../linked/.git"])
def test_a_fetch_from_this_repository_does_not_excuse_a_commit(box: Box, held: Path, url: str) -> None:
    box.done("git", "worktree", "add", "-q", "../linked")
    made = _commit(box, "src/b.py")
    box.done("git", "config", "uploadpack.allowAnySHA1InWant", "true")
    box.done("git", "fetch", "-q", url.format(root=held), made)
    refused(box.git("update-ref", "HEAD", made, agent="ana"), "src/b.py")


def test_a_merge_is_judged_whatever_the_order_of_its_parents(box: Box, held: Path) -> None:
    """Here the checked-out branch is the second parent. The merge still brings a claimed file into the checkout."""
    side = _commit(box, "src/b.py")
    box.done("git", "branch", "side", side)
    box.write("src/a.py")
    allowed(box.git("commit", "-qam", "x", agent="ana"))
    tree = box.done("git", "merge-tree", "--write-tree", "HEAD", "side").strip()
    made = box.done("git", "commit-tree", "-p", "side", "-p", "HEAD", "-m", "merge", tree).strip()
    refused(box.git("update-ref", "HEAD", made, agent="ana"), "src/b.py")


def test_replace_refs_cannot_hide_a_change(box: Box, held: Path) -> None:
    """`git replace` makes Git read one object in place of another. The guard judges the real objects."""
    made = _commit(box, "src/b.py")
    head = box.done("git", "rev-parse", "HEAD").strip()
    box.done("git", "replace", made, head)
    refused(box.git("update-ref", "refs/heads/main", made, head, agent="ana"), "src/b.py")
    box.done("git", "replace", "-d", made)
    changed = box.done("git", "rev-parse", f"{made}^{{tree}}").strip()
    box.done("git", "replace", f"{head}^{{tree}}", changed)
    box.write("src/b.py", "plumbed\n")
    box.done("git", "add", "src/b.py")
    refused(box.git("commit", "-q", "--allow-empty", "-m", "x", agent="ana"), "src/b.py")


@pytest.mark.parametrize(
    "setting", ["log.date=nonsense", "log.diffMerges=nonsense", "log.showRoot=nonsense", "diff.algorithm=nonsense"]
)
def test_invalid_log_and_diff_settings_do_not_break_the_guard(box: Box, held: Path, setting: str) -> None:
    """Such settings make `git log` or `git diff` fail, but not commits or plumbing."""
    box.done("git", "config", *setting.split("="))
    allowed(box.git("update-ref", "HEAD", _commit(box, "src/a.py"), agent="ana"))
    refused(box.git("update-ref", "HEAD", _commit(box, "src/b.py"), agent="ana"), "src/b.py")


def test_an_amend_with_plumbing_is_judged_by_what_it_changes(box: Box, held: Path) -> None:
    """If the dropped commit changed a claimed path and the new one does not, that path is changed back."""
    box.write("src/b.py")
    allowed(box.git("commit", "-qam", "x", agent="bob"))
    again = box.done("git", "commit-tree", "-p", "HEAD~1", "-m", "same", "HEAD^{tree}").strip()
    allowed(box.git("update-ref", "HEAD", again, agent="ana"))
    without = box.done("git", "commit-tree", "-p", "HEAD~1", "-m", "without", "HEAD~1^{tree}").strip()
    refused(box.git("update-ref", "HEAD", without, agent="ana"), "src/b.py")


def test_a_merge_with_plumbing_is_refused_if_it_brings_a_claimed_file(box: Box, held: Path) -> None:
    """Everything that the merge brings in changes the checkout in which the holder works."""
    box.done("git", "branch", "side", _commit(box, "src/b.py"))
    box.write("src/a.py")
    allowed(box.git("commit", "-qam", "x", agent="ana"))
    made = box.done("git", "commit-tree", "-p", "HEAD", "-p", "side", "-m", "merge", "side^{tree}").strip()
    refused(box.git("update-ref", "HEAD", made, agent="ana"), "src/b.py")


def test_a_claim_made_while_the_editor_is_open_stops_the_commit(box: Box, held: Path) -> None:
    """The first hook has already allowed the commit by then. The refusal keeps the index."""
    box.write("docs/guide.md")
    box.done("git", "add", ".")
    editor = script(box.home / "editor", 'synapse-git claim --agent bob -t t2 -- docs/guide.md && echo message >"$1"')
    ended = refused(box.git("commit", agent="ana", env={"GIT_EDITOR": str(editor)}), "docs/guide.md")
    assert "displaced" not in ended.err
    assert box.done("git", "status", "--porcelain") == "M  docs/guide.md\n"
    allowed(box.synapse("release", "-t", "t2", agent="bob"))
    allowed(box.git("commit", "-qm", "later", agent="ana"))


def test_a_chained_hook_reads_every_line_in_every_state(box: Box, held: Path) -> None:
    """A hook that existed before gets all of Git's input, whether or not our hook had to read it."""
    allowed(box.synapse("uninstall"))
    script(held / ".git/hooks/reference-transaction", '{ echo "$1"; sed "s/^.* //"; } >>$HOME/log')
    box.write("src/a.py")
    box.done("git", "commit", "-qam", "x")
    before = log(box)
    assert "refs/heads/main" in before
    act(box, "install", strict=True)
    box.write("src/a.py", "more\n")
    allowed(box.git("commit", "-qam", "x", agent="ana"))
    assert log(box) == before
    script(held / ".git" / KEPT, 'echo "$1: $(cat)" >>$HOME/log')
    made = _commit(box, "src/a.py")
    log(box)
    allowed(box.git("update-ref", "HEAD", made, agent="ana"))
    lines = log(box)
    assert any(line.startswith("prepared: ") and made in line for line in lines)
    assert len([line for line in lines if made in line]) >= 3  # newer Git names HEAD in another state


def test_a_chained_hook_without_an_interpreter_line_runs(box: Box, held: Path) -> None:
    """Like Git, our hook runs such a script with a shell. The script's veto aborts the update."""
    hook = held / ".git/hooks/reference-transaction"
    made = _commit(box, "src/a.py")
    allowed(box.synapse("uninstall"))
    hook.write_text('read line\necho "$1 $line" >>$HOME/log\n[ "$1" != prepared ]\n')
    hook.chmod(0o755)
    act(box, "install", strict=True)
    assert box.git("update-ref", "HEAD", made, agent="ana").code != 0
    states = [line.split(" ")[0] for line in log(box)]
    assert [state for state in states if state != "preparing"][:2] == ["prepared", "aborted"]


def test_a_guarded_ref_is_found_among_thousands_of_updates(box: Box, held: Path) -> None:
    """An update of thousands of other refs is allowed."""
    made = _commit(box, "src/b.py")
    head = box.done("git", "rev-parse", "HEAD").strip()
    many = "".join(f"update refs/remotes/x/{number} {head}\n" for number in range(2000))
    allowed(box.git("update-ref", "--stdin", agent="ana", stdin=many.encode()))
    again = "".join(f"update refs/remotes/y/{number} {head}\n" for number in range(2000))
    refused(box.git("update-ref", "--stdin", agent="ana", stdin=(again + f"update HEAD {made}\n").encode()))


def test_pushing_into_a_guarded_checkout_is_judged(box: Box, held: Path) -> None:
    """A push that would change a claimed file in the receiving checkout is refused."""
    box.done("git", "config", "receive.denyCurrentBranch", "updateInstead")
    box.done("git", "clone", "-q", held, "../clone")
    clone = held.parent / "clone"
    for path in ("src/b.py", "src/a.py"):
        box.write(path, cwd=clone)
        box.done("git", "commit", "-qm", "x", path, cwd=clone)
        assert box.git("push", "-q", "origin", "HEAD", agent="ana", cwd=clone).code != 0
        box.done("git", "reset", "-q", "--hard", "origin/main", cwd=clone)
        if path == "src/b.py":
            allowed(box.synapse("release", "-t", "t1", agent="bob"))
            claim(box, "bob", "src/a.py", task="t2")


@pytest.mark.parametrize("kind", ["main", "linked", "submodule"])
def test_a_push_is_judged_by_the_receiving_checkouts_policy_and_claims(box: Box, held: Path, kind: str) -> None:
    """That checkout's ``.synapse.toml`` applies. For a submodule, the superproject's claims apply."""
    place, name = {"main": held, "linked": held.parent / "linked", "submodule": held / "lib"}[kind], "main"
    if kind == "linked":
        box.done("git", "worktree", "add", "-q", place, "-b", "side")
        name = "side"
    elif kind == "submodule":
        box.done("git", "-c", "protocol.file.allow=always", "submodule", "--quiet", "add", box.init("../seed"), "lib")
        act(box, "install", place)
    box.done("git", "config", "receive.denyCurrentBranch", "updateInstead", cwd=place)
    box.done("git", "clone", "-q", "-b", name, place, "../clone")
    clone = held.parent / "clone"
    box.write("docs/new", cwd=clone)
    box.done("git", "add", ".", cwd=clone)
    box.done("git", "commit", "-qm", "x", cwd=clone)
    if kind == "submodule":
        claim(box, "bob", "lib/docs", task="t2")
        refused(box.git("push", "-q", "origin", "HEAD", agent="ana", cwd=clone), "lib/docs/new")
        return
    box.write(".synapse.toml", '[guard]\nunclaimed = "refuse"\n', cwd=place)
    ended = box.git("push", "-q", "origin", "HEAD", agent="ana", cwd=clone)
    assert ended.code != 0 and "UNCLAIMED" in ended.err, ended.text
    (place / ".synapse.toml").unlink()
    allowed(box.git("push", "-q", "origin", "HEAD", agent="ana", cwd=clone))


def test_in_include_mode_a_ref_update_is_judged_only_once(box: Box, held: Path) -> None:
    """The hook in ``.git/hooks`` does not repeat the check after the hook in the user's own directory."""
    box.done("git", "config", "core.hooksPath", ".githooks")
    act(box, "install")
    assert (held / ".git/hooks/reference-transaction").exists()
    assert not (held / ".git/hooks/pre-commit").exists()
    made = _commit(box, "src/b.py")
    box.done("git", "config", "--unset", "core.hooksPath", ".githooks")
    ended = refused(box.git("update-ref", "HEAD", made, agent="ana"), "src/b.py")
    assert ended.err.count("SCOPE_CONFLICT") == 1
    allowed(box.git("update-ref", "HEAD", made, agent="bob"))
    act(box, "uninstall")
    assert not (held / ".git/hooks/reference-transaction").exists()
