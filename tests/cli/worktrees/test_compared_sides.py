"""Tests for which branches and worktrees ("sides") `conflicts` compares, and for those that it cannot compare."""

import random
import shutil
from itertools import combinations

import pytest

from synapse_git.merging.trials.crowded_files import MIN_SIDES

HELPERS = """
put() { sed "s/^line $1\\$/$2/" text >new; mv new text; }
save() { git add -A; git commit -qm "$(git branch --show-current)"; }
on() { git switch -qc "$1" "${4:-main}"; put "$2" "$3"; save; git switch -q main; }
"""


@pytest.fixture
def repo(box):
    box.cwd = box.init("origin")
    box.write("text", "".join(f"line {number}\n" for number in range(1, 41)))
    sh(box, "save; git config uploadpack.allowFilter true")
    return box


def sh(box, script):
    """Run a shell script that can use the functions in HELPERS.

    `put N TEXT` replaces line N of the file `text`, and `save` commits everything. `on BRANCH N TEXT [BASE]` creates a
    branch with one such commit, and returns to main.
    """
    return box.done("sh", "-ec", HELPERS + script)


def clone(box, options=""):
    sh(box, f"git clone -q {options} file://$PWD ../clone")
    box.cwd = box.cwd.parent / "clone"


def pairs(box, *options, key="conflicts"):
    found = box.synapse("conflicts", "--json", *options).json()[key]
    return [[side["branch"] for side in conflict["sides"]] for conflict in found]


def elsewhere(box):
    found = box.synapse("conflicts", "--json").json()["elsewhere"]
    return [[conflict["ours"]["branch"], conflict["theirs"]["branch"]] for conflict in found]


def test_only_sides_with_the_same_base_are_compared(repo):
    sh(repo, "on 1.x 5 old; put 5 new; save; on their-fix 20 a 1.x; on their-feature 20 b")
    clone(repo)
    sh(repo, "on fix 20 c origin/1.x; on feature 20 d; on near 4 e origin/1.x~")
    assert pairs(repo) == [["near", "main"]]
    assert sorted(elsewhere(repo)) == [["feature", "origin/their-feature"], ["fix", "origin/their-fix"]]
    assert ["near", "origin/1.x"] in pairs(repo, "--into", "origin/1.x")


def test_a_conflict_with_a_release_names_that_branch(repo):
    sh(repo, "on 1.x 5 old; git worktree add -q ../fix -b fix 1.x; git switch -q 1.x; put 9 a; save")
    sh(repo, "git switch -q main; cd ../fix; put 9 b; save")
    assert "git -C ../fix merge 1.x" in repo.synapse("conflicts").out


def test_a_local_copy_of_a_remote_branch_is_compared_only_on_request(repo):
    sh(repo, "on cart 5 theirs")
    clone(repo)
    sh(repo, "git switch -q cart; git switch -q main; on mine 5 mine")
    assert (pairs(repo), elsewhere(repo)) == ([], [["mine", "origin/cart"]])
    assert pairs(repo, "--only", "cart") == pairs(repo, "--refs", "refs/heads") == [["cart", "mine"]]


def test_a_shallow_clone_names_the_branch_that_it_cannot_compare(repo):
    sh(repo, "on cart 5 theirs; put 30 later; save")
    clone(repo, "--depth 1 --no-single-branch")
    sh(repo, "on mine 5 mine")
    local, everywhere = repo.synapse("conflicts"), repo.synapse("conflicts", "--all-hosts")
    assert (local.code, everywhere.code) == (0, 4)
    assert "origin/cart: this shallow clone" in local.out and "cleanly" not in local.out
    sh(repo, local.out.partition("Run: ")[2].splitlines()[0])
    assert repo.synapse("conflicts", "--all-hosts").code == 1


@pytest.mark.parametrize("omitted", ["blob:none", "tree:0"])
def test_a_partial_clones_missing_objects_do_not_hide_other_conflicts(repo, omitted):
    sh(repo, "on cart 30 theirs")
    clone(repo, f"--filter={omitted}")
    sh(repo, "on one 5 a; on two 5 b; on three 30 c")
    ended = repo.synapse("conflicts")
    assert "one and two conflict" in ended.out and "origin/cart: this partial clone" in ended.out
    sh(repo, ended.out.partition("This fetches them: ")[2].splitlines()[0])
    assert elsewhere(repo) == [["three", "origin/cart"]]
    assert "Could not compare" not in repo.synapse("conflicts").out


@pytest.mark.parametrize(("line", "uncertain"), [(5, [["one", "two"]]), (20, [])])
def test_a_file_with_a_merge_driver_is_merged_as_text(repo, line, uncertain):
    repo.write(".git/info/attributes", "* merge=own\n")
    sh(repo, f"git config merge.own.driver 'touch $HOME/ran'; on one 5 a; on two {line} b")
    ended = repo.synapse("conflicts")
    assert (ended.code, pairs(repo), pairs(repo, key="uncertain")) == (0, [], uncertain)
    assert ("text, line 5: may conflict; its merge driver decides" in ended.out) == bool(uncertain)
    assert not (repo.home / "ran").exists()


@pytest.mark.parametrize(("text", "conflicts"), [("line 5#output", 0), ("edited", 1)])
def test_an_edit_conflicts_with_a_deletion_only_if_the_clean_filter_keeps_it(repo, text, conflicts):
    repo.write(".git/info/attributes", "text filter=strip\n")
    sh(repo, "git config filter.strip.clean 'sed s/#.*//'; git switch -qc one; git rm -q text; save")
    sh(repo, f"git switch -q main; put 5 '{text}'")
    assert len(pairs(repo)) == conflicts


def test_an_uncommitted_filtered_file_is_reported_as_uncertain(repo):
    """The file has a clean filter, so the output says "also changes" instead of giving a verdict."""
    repo.write(".git/info/attributes", "text filter=strip\n")
    sh(repo, "git config filter.strip.clean 'sed s/#.*//'; on one 5 a; put 5 'line 5#output'; put 30 b")
    ended = repo.synapse("conflicts")
    assert ended.code == 0 and "also changes" in ended.out and "cleanly" not in ended.out


def test_an_uncommitted_filtered_file_stays_uncertain_after_a_rename_in_the_base(repo):
    repo.write(".git/info/attributes", "text filter=strip\nmoved filter=strip\n")
    sh(repo, "git config filter.strip.clean 'sed s/#.*//'; on one 6 a; git worktree add -q ../two -b two")
    sh(repo, "git mv text moved; save; cd ../two; put 5 'line 5#output'; put 30 b")
    assert pairs(repo) == []
    assert pairs(repo, key="uncertain") == [["two", "one"]]


@pytest.mark.parametrize(("change", "key"), [("mv text moved", "uncertain"), ("rm text", "conflicts")])
def test_an_uncommitted_rename_of_a_filtered_file_is_not_a_deletion(repo, change, key):
    """Only the clean filter would show that the new file has the old file's content."""
    repo.write(".git/info/attributes", "text filter=case\nmoved filter=case\n")
    sh(repo, "git config filter.case.clean 'tr A-Z a-z'; git config filter.case.smudge 'tr a-z A-Z'; on one 5 a")
    sh(repo, change)
    assert pairs(repo, key=key) == [["main", "one"]]


@pytest.mark.parametrize("then", ["true", "save; cp other new"])
def test_a_deletion_conflicts_beside_other_uncommitted_files_with_a_clean_filter(repo, then):
    repo.write(".git/info/attributes", "* filter=strip\n")
    sh(repo, "git config filter.strip.clean 'sed s/#.*//'; echo other >other; save; on one 5 a")
    sh(repo, f"rm text; {then}; echo more >>other")
    assert [*map(sorted, pairs(repo))] == [["main", "one"]]


@pytest.mark.skipif(not shutil.which("git-lfs"), reason="git-lfs is not installed")
def test_an_uncommitted_lfs_rename_against_a_deletion_is_not_called_clean(repo):
    sh(repo, "git lfs install --local; git lfs track '*.dat'; seq 700000 >a.dat; save")
    sh(repo, "git switch -qc one; git rm -q a.dat; save; git switch -q main; mv a.dat b.dat")
    assert pairs(repo) + pairs(repo, key="uncertain") == [["main", "one"]]
    sh(repo, "save")
    assert repo.git("merge-tree", "--write-tree", "main", "one").code == 1


def test_reverting_a_shared_commit_conflicts_with_changing_its_line(repo):
    sh(repo, "on lower 5 'line 50'; on one 50 'line 5' lower; on two 50 b lower; git branch -qD lower")
    assert pairs(repo) == [["one", "two"]]


@pytest.mark.parametrize("seed", range(2))
def test_many_branches_in_one_file_conflict_as_in_git(repo, seed):
    """The file has few distinct lines, so a diff can often place an edit in several ways, or two edits are equal."""
    chance, names = random.Random(seed), [f"b{number:02}" for number in range(2 * MIN_SIDES)]
    lines = [f"{chance.randrange(6)}\n" for _ in range(25)]
    repo.write("text", "".join(lines))
    sh(repo, "save")
    for name in names:
        edited = [*lines]
        while edited == lines:
            for _ in range(2):
                at = chance.randrange(len(edited) + 1)
                edited[at : at + chance.randrange(3)] = [f"{chance.randrange(9)}\n" for _ in range(chance.randrange(3))]
        repo.write("text", "".join(edited))
        sh(repo, f"git switch -qc {name}; save; git switch -q main")
    by_git = [[*pair] for pair in combinations(names, 2) if repo.git("merge-tree", "--write-tree", *pair).code]
    assert 20 < len(by_git) < 170
    assert pairs(repo) == by_git


def test_a_conflict_with_one_of_two_possible_bases_says_so(repo):
    sh(repo, "on develop 5 theirs; git worktree add -q --detach ../task main; cd ../task; put 5 mine")
    [conflict] = repo.synapse("conflicts", "--json").json()["conflicts"]
    assert (conflict["sides"][1]["branch"], conflict["caveat"]) == ("develop", "unclear_base")
    assert "only if the branch is meant for develop" in repo.synapse("conflicts").out
    sh(repo, "git switch -qc feature develop; put 20 a; save; cd ../task; git checkout -q .; put 20 b")
    assert "only if both are meant for the same branch" in repo.synapse("conflicts").out


def test_remote_conflicts_list_this_worktree_first_and_count_the_excess(repo):
    sh(repo, "for n in $(seq 12); do on crowd-$n 5 $n; done; on rival 20 theirs")
    clone(repo)
    sh(repo, "on other 5 ours; on mine 20 ours; git switch -q other; git worktree add -q ../mine mine")
    listed = repo.synapse("conflicts", cwd=repo.cwd.parent / "mine").out.split("\n\n")
    assert len(listed) == 11 and "origin/rival" in listed[0] and listed[-1].startswith("and 3 more")
    assert len(elsewhere(repo)) == 13
