"""Checking a call never starts a program that a repository or the command line names.

Each such program in these tests only touches a marker file. The command lines are checked, but never run.
"""

import os
import subprocess

import pytest

from synapse_git.base import trusted_programs
from synapse_git.client.hook_protocol import ATTENDED
from synapse_git.repo import git
from tests.hub.guard.commanding import sh
from tests.simulated_agent.agent import SimulatedAgent

LOOK_ALIKES = "git find grep egrep sed gsed awk cut tr sort uniq head tail sh false ssh gpg findmnt notify-send"
# `arm` configures the programs of the repository in the current directory, and leaves files that Git has to read.
SET_UP = r"""
program() { printf '#!/bin/sh\n: >"%s/%s"\n/bin/cat\n' "$MARKERS" "$2" >"$1"; chmod +x "$1"; }
names() { program "$HOME/programs/$1" "$1"; echo "$HOME/programs/$1"; }
fill() {
    echo '* filter=x=y diff=x merge=x' >.gitattributes; echo 1 >f; echo 1 >g; git add -A; git commit -qm base
    git switch -qc topic; echo 2 >f; git commit -qam topic; git switch -q -; echo 3 >f; git commit -qam main
}
arm() {
    for key in filter.x=y.clean filter.x=y.smudge merge.x.driver hook.x.command; do
        git config $key "$(names $1-$key)"
    done
    git config hook.x.event post-index-change
    arm_the_rest $1
}
arm_the_rest() {
    for key in core.fsmonitor core.pager core.sshCommand diff.external diff.x.textconv gpg.program; do
        git config $key "$(names $1-$key)"
    done
    git config log.showSignature true; git config diff.submodule diff; git config submodule.recurse true
    git config status.submoduleSummary true; git config merge.renormalize true
    git config alias.wipe "!$(names $1-alias); git diff --name-only | xargs git checkout --"
    hooks=$(git rev-parse --git-path hooks); mkdir -p $hooks
    for hook in post-index-change reference-transaction; do program $hooks/$hook $1-$hook; done
    echo "work in $1" >f; touch -t 202001010000 g
}
mkdir "$HOME/programs"
for name in lib nested forged embedded; do git init -q $HOME/$name; (cd $HOME/$name; fill); done
git -c protocol.file.allow=always submodule -q add $HOME/lib lib; git config -f .gitmodules submodule.lib.ignore none
mv $HOME/embedded .; git add embedded .gitmodules 2>/dev/null; fill; mv $HOME/nested $HOME/forged .
cp .git/hooks/pre-applypatch forged/.git/hooks/
git clone -q $HOME/lib $HOME/outside
git clone -q --bare $HOME/lib bare; cp lib/.gitattributes bare; git -C bare config core.bare false
git -C bare config core.worktree .; git -C bare read-tree HEAD
git -C $HOME/lib config uploadpack.allowFilter true; git clone -qn --filter=tree:0 file://$HOME/lib partial
git -C partial config remote.origin.uploadpack "$(names fetch)"; cp .git/hooks/pre-applypatch partial/.git/hooks/
for name in lib nested forged embedded bare $HOME/outside; do (cd $name; arm ${name##*/}); done
arm_the_rest top; echo yours >>src/a.py
for name in $LOOK_ALIKES; do
    for place in . node_modules/.bin .venv/bin; do mkdir -p $place; program $place/$name look-alike-$name; done
done
ln -s $PWD/.venv/bin $HOME/linked; mkdir $HOME/bin; ln -s $PWD/git $HOME/bin/git
"""
IN_EACH_REPOSITORY = [
    "git diff --name-only | xargs git checkout --; git ls-files -mo | xargs rm; rm $(git status -s | cut -c4-)",
    "git wipe; git checkout topic:f; git checkout '*'; git clean -fdx; git rm f",
    "git add -A && git commit -m all",
    "git merge topic; git cherry-pick topic; git branch --no-merged | xargs git branch -D; git reset --hard HEAD~1",
]
LINES = [
    "find . -name '*.py' -delete; find . -name f -exec rm {} +; rm $(find src -type f | sort -u | uniq | head -1)",
    "git branch | grep -v x | egrep t | sed s/x/y/ | awk '{print $1}' | tr -d x | tail -1 | xargs git branch -D",
    "sed -i s/1/2/ CHANGELOG.md; gsed -i '1e ./git' CHANGELOG.md",
    "git -c core.fsmonitor=./git -c filter.x=y.clean=./git diff --name-only | xargs rm",
    "git -c alias.x='!./git; git reset --hard' x; GIT_EXTERNAL_DIFF=./git PATH=. git diff --name-only | xargs rm",
    "git --git-dir=nested/.git --work-tree=nested ls-files -m | xargs rm; GIT_DIR=bare git reset --hard",
    "git submodule foreach git reset --hard; git reset --hard --recurse-submodules; git rebase topic",
    "rm -rf lib nested forged embedded; git stash -u",
]


def test_a_check_runs_no_program_from_a_repository_or_command(box, tmp_path):
    root = box.cwd = box.init("armed")
    markers = tmp_path / "markers"
    markers.mkdir()
    box.write("CHANGELOG.md", "1\n")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    sh(box, root, f"MARKERS={markers}; LOOK_ALIKES='{LOOK_ALIKES}'\n{SET_UP}")
    box.stop_hub()
    for marker in markers.iterdir():
        marker.unlink()
    planted = f":.:node_modules/.bin:{root}/.venv/bin:{box.home}/linked:{box.home}/bin"
    box.done("synapse-git", "hub", "start", cwd=box.home, env={"PATH": f"{planted}:{box.env['PATH']}"})
    agent, other = (SimulatedAgent(box, root, env={ATTENDED: "1"}) for _ in range(2))
    assert other.write("CHANGELOG.md", "1\nother\n").ok

    assert "src/a.py" in agent.dry_run("git diff --name-only | grep src | xargs git checkout --").reason
    assert "src/a.py" in agent.dry_run("find src -name '*.py' -delete").reason
    assert "would" in agent.dry_run("cd lib; git ls-files -m | xargs git checkout --").reason
    places = (".", "lib", "nested", "forged", "embedded", "bare", box.home / "outside")
    for line in [*LINES, *(f"cd {place}; {line}" for place in places for line in IN_EACH_REPOSITORY)]:
        assert "could not be checked" not in agent.dry_run(line).reason, line
        assert not os.listdir(markers), line
    # This call needs objects that only a fetch could provide, so it stays unchecked.
    agent.begin_command("cd partial; git checkout HEAD:f; git stash")
    assert not os.listdir(markers)

    box.done("git", "status", cwd=root)
    assert {"lib-filter.x=y.clean", "top-core.fsmonitor"} <= {*os.listdir(markers)}


def test_git_filters_run_only_in_guarded_checkouts_and_their_worktrees(box, monkeypatch):
    """Elsewhere, a command that needs a filter fails, instead of skipping the filter silently."""
    monkeypatch.setenv("XDG_STATE_HOME", box.env["XDG_STATE_HOME"])
    root = box.cwd = box.init("filtered")
    box.done("synapse-git", "install")
    configure = "git config filter.up.smudge 'tr a-z A-Z'; echo '* filter=up' >.git/info/attributes"
    sh(box, root, "echo text >f; git add f; git commit -qm f; git clone -q . inner; git worktree add -q linked")
    sh(box, root, f"{configure}; cd inner; {configure}")
    for place in ("src", "linked"):
        assert git.output(f"{root}/{place}", "cat-file", "--filters", "HEAD:f") == "TEXT"
    with pytest.raises(git.GitFailed, match="filter"):
        git.output(f"{root}/inner", "checkout-index", "--prefix=copy/", "f")
    with git.unconfined():
        assert git.output(f"{root}/inner", "cat-file", "--filters", "HEAD:f") == "TEXT"


CONFLICTING_MERGE = """
echo '* filter=x diff=x merge=x' >.gitattributes; echo 1 >f; git add -A; git commit -qm base
git switch -qc topic; echo 2 >f; git commit -qam topic; git switch -q -; echo 3 >f; git commit -qam main
git merge topic || { echo 4 >f; git commit -qam merge; }
for key in filter.x.clean filter.x.smudge diff.x.textconv merge.x.driver; do git config $key 'touch ~/ran; cat'; done
git config merge.renormalize true; git config log.diffMerges remerge
"""


@pytest.mark.parametrize("options", [["-p", "-m"], ["--cc"], ["-S4"], ["--raw", "--diff-merges=separate"]])
def test_a_log_runs_no_driver_of_an_untrusted_repository(box, monkeypatch, options):
    """The hub does not turn the drivers off by name for `git log`."""
    monkeypatch.setenv("HOME", str(box.home))
    root = box.init("untrusted")
    sh(box, root, CONFLICTING_MERGE)
    git.output(str(root), *git.LOG, *options)
    assert not (box.home / "ran").exists()


def test_programs_in_a_home_directory_that_is_a_checkout_are_trusted(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    for root in (tmp_path, tmp_path / "project"):
        subprocess.run(["git", "init", "-q", root], check=True)
    assert trusted_programs.search_path({"PATH": f"{tmp_path}/project/bin:{tmp_path}/bin"}) == f"{tmp_path}/bin"


FILTERED_SUBMODULE = """
git init -q ~/lib; cd ~/lib; echo 'f filter=up' >.gitattributes; echo text >f; git add .; git commit -qm base; cd -
git -c protocol.file.allow=always submodule -q add ~/lib lib; git commit -qm lib; cd lib
git config filter.up.smudge 'tr a-z A-Z'; git config filter.up.clean 'tr A-Z a-z'
rm f; git checkout f; touch -t 202001010000 f; git update-index --refresh
"""


def test_a_filtered_submodule_file_can_be_committed_but_not_undone(box):
    """The commit applies the submodule's clean filter."""
    root = box.cwd = box.init("outer")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    sh(box, root, FILTERED_SUBMODULE)
    assert SimulatedAgent(box, root, env={ATTENDED: "1"}).write("lib/f", "NEW\n", yes=True).ok
    undone = box.synapse("undo", "claude-1", cwd=root / "lib")
    assert undone.code and "runs none in a submodule" in undone.text
    assert (root / "lib/f").read_text() == "NEW\n"
    box.done("synapse-git", "commit", "--of", "claude-1", "--of", "you", "-m", "new", cwd=root / "lib")
    assert box.done("git", "show", "HEAD:f", cwd=root / "lib") == "new\n"
