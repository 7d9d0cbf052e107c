"""At a conflict in a lock file, `land` names a command that regenerates it. These tests run it, with the real npm."""

import json
import re
import shutil

import pytest

pytestmark = pytest.mark.skipif(not shutil.which("npm"), reason="needs npm")

NPM = "npm_config_offline=true npm_config_audit=false npm_config_update_notifier=false"
SHOP = """
mkdir 'my shop'; cd 'my shop'; echo '{"name": "shop"}' >package.json
for name in left right; do mkdir $name; printf '{"name": "%s", "version": "1.0.0"}' $name >$name/package.json; done
cd ..
"""
RESOLVED = {"name": "shop", "dependencies": {"left": "file:left", "right": "file:right"}}


def install(package=""):
    return f"(cd 'my shop'; {NPM} npm install -s --package-lock-only {package})"


def regenerate(project, root, text):
    """Resolve the manifest, and run the command in ``text``."""
    (root / "my shop/package.json").write_text(json.dumps(RESOLVED))
    project.sh(f"export {NPM}; " + re.search(r"regenerate it: (.*)", text)[1], root)


def locked(project, revision):
    packages = json.loads(project.box.done("git", "show", f"{revision}:my shop/package-lock.json", cwd=project.root))
    return {name for name in packages["packages"] if name.startswith("node_modules/")}


@pytest.fixture
def cart(project):
    """The worktree of a branch that installs `left`, while main installs `right`."""
    project.commit(f"{SHOP}{install()}")
    root = project.branch("cart", install("./left"))
    project.commit(install("./right"))
    return root


def test_a_paused_rebase_shows_the_command_in_place_of_the_lines(project, cart):
    stopped = project.box.synapse("land", "--rebase", "main", cwd=cart)
    assert stopped.code and "file:left" in stopped.text and "node_modules/" not in stopped.text
    regenerate(project, cart, stopped.text)
    project.sh(re.search(r"git add .* && synapse-git land --rebase main", stopped.text)[0], cart)
    assert locked(project, "cart") == {"node_modules/left", "node_modules/right"}


def test_the_command_of_a_failed_landing_works_in_a_merge(project, cart):
    failed = project.box.synapse("land", "cart", cwd=project.root)
    project.sh("! git merge main", cart)
    regenerate(project, cart, failed.text)
    project.sh("git add 'my shop/package.json'; git commit -qm merged", cart)
    assert project.box.synapse("land", "cart", cwd=project.root).code == 0
    assert locked(project, "main") == {"node_modules/left", "node_modules/right"}
