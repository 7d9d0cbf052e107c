"""A pull's temporary worktree has only the files that Git needs, and the hub does not record it."""

import pytest

from tests.history.in_process import store_of
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess

REBASE = "synapse-git land --rebase main"
MERGE = "git config pull.rebase false; synapse-git land origin/main"


@pytest.fixture(scope="module", autouse=True)
def _hooks(account):
    account.done("synapse-git", "agents", "install", "claude", "--user")


@pytest.fixture
def cart(project):
    """A worktree whose branch has diverged from main. Its uncommitted edit rules out a rebase in place."""
    project.commit(
        "seq 20 >n; seq 30 50 >old; echo 0 >draft; echo 0 >untouched; echo 0 >list;"
        "mkdir -p a/b; echo 'list merge=union' >a/b/.gitattributes; echo 0 >a/b/list"
    )
    project.sh("git worktree add -q ../cart -b cart")
    root = project.root.parent / "cart"
    project.sh("sed -i.bak '2s/.*/mine/' n; rm n.bak; echo mine >>a/b/list; git commit -qam mine", root)
    project.sh("echo uncommitted >>draft", root)
    project.commit("sed -i.bak '19s/.*/theirs/' n; rm n.bak; echo theirs >>a/b/list")
    return root


def assert_combined(project, cart):
    assert project.sh("git merge-base --is-ancestor main HEAD; grep '[a-z]' n", cart) == "mine\ntheirs"
    assert sorted(project.sh("cat a/b/list", cart).split()) == ["0", "mine", "theirs"]
    assert project.sh("git diff --name-only HEAD; cat untouched", cart) == "draft\n0"
    assert project.sh("git ls-files -t | cut -c1 | sort -u", cart) == "H"


@pytest.mark.parametrize("command", [REBASE, MERGE], ids=["rebase", "merge"])
def test_unneeded_files_are_not_checked_out_but_attributes_apply(project, cart, command):
    written = cart.parent / "written"
    project.sh(f"git config filter.spy.smudge 'pwd >>{written}; cat'")
    project.sh("echo 'untouched filter=spy' >.git/info/attributes")
    project.sh("git remote add -t main origin $PWD; git fetch -q; git branch -qu origin/main cart")
    project.sh(command, cart)
    assert_combined(project, cart)
    assert not written.exists()


@pytest.mark.parametrize("folder", [".git/hooks", "$(git rev-parse --git-path hooks)"])
def test_a_hook_sees_all_files(project, cart, folder):
    """The second folder is the guard's hooks directory. There the test appends to the guard's own script."""
    seen, hook = cart.parent / "seen", f"{folder}/prepare-commit-msg"
    project.sh(f"[ -e {hook} ] || echo '#!/bin/sh' >{hook}; echo 'ls >{seen}' >>{hook}; chmod +x {hook}")
    project.sh(REBASE, cart)
    assert_combined(project, cart)
    assert "untouched" in seen.read_text()


def test_a_merge_driver_sees_all_files(project, cart):
    seen = cart.parent / "seen"
    project.sh(f"git config merge.own.driver 'ls >{seen}; git merge-file %A %O %B'")
    project.sh("echo 'n merge=own' >.git/info/attributes")
    project.sh(REBASE, cart)
    assert_combined(project, cart)
    assert "untouched" in seen.read_text()


def test_a_tracked_signing_program_is_found_at_the_second_try(project, cart):
    signature = "-----BEGIN PGP SIGNATURE-----\\n\\nsigned\\n-----END PGP SIGNATURE-----\\n"
    program = f"#!/bin/sh\ncat >/dev/null\nprintf '\\n[GNUPG:] SIG_CREATED ' >&2\nprintf -- '{signature}'\n"
    project.box.write("sign", program, cwd=project.root).chmod(0o755)
    project.commit("true")
    project.sh("git config gpg.program ./sign; git config commit.gpgSign true")
    project.sh(REBASE, cart)
    assert_combined(project, cart)
    assert "gpgsig" in project.sh("git cat-file commit HEAD", cart)


def test_a_sparse_checkout_of_the_user_stays_as_it_is(project, cart):
    project.sh("git sparse-checkout set --cone elsewhere", cart)
    project.sh(REBASE, cart)
    assert project.sh("git sparse-checkout list; grep '[a-z]' n", cart) == "elsewhere\nmine\ntheirs"
    assert sorted(project.sh("git show HEAD:a/b/list", cart).split()) == ["0", "mine", "theirs"]
    assert not (cart / "a").exists()


@pytest.mark.parametrize("hook", ["", "sleep 1"], ids=["sparse", "full"])
def test_an_agents_temporary_worktree_is_not_recorded_or_attributed_to_the_user(project, cart, hook):
    if hook:
        project.box.write(".git/hooks/post-commit", f"#!/bin/sh\n{hook}\n", cwd=project.root).chmod(0o755)
    agent = SimulatedAgent.started(project.box, cart, route=OwnProcess)
    agent.event("UserPromptSubmit", prompt="work")
    agent.run("echo mine >>old; git mv old new; git commit -qm renamed old new")
    project.commit("sed -i.bak 1d old; rm old.bak")
    trace = cart.parent / "trace"
    call = agent.run(f"GIT_TRACE={trace} {REBASE}")
    agent.exit()
    assert_combined(project, cart)
    assert trace.read_text().count("git worktree add") == 1
    assert "the user" not in call.text + call.told
    with store_of(project.box.env, project.root) as store:
        roots = {store.root_of(stored.worktree) for stored in store.entries()}
    assert str(cart) in roots
    assert roots <= {str(cart), str(project.root)}
