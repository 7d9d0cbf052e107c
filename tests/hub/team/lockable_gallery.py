"""A team's repository with lockable pictures, and who holds them."""

import shutil

from synapse_git.client import hub_client
from tests.support.waiting import settle

GALLERY = """
echo '*.png lockable' >.gitattributes; echo 'build/' >.gitignore
echo boat >boat.png; echo dock >dock.png; echo gull >Gull.png
git add -A; git -c synapse.guard.lockable=false commit -qm gallery; git push -q
"""


def sh(host, script, **given):
    return host.done("sh", "-ec", script, **given)


def on_the_forge(host, script):
    """Run ``script`` in a fresh clone without the guard, and push its main."""
    forge = host.home / "forge"
    shutil.rmtree(forge, ignore_errors=True)
    host.done("git", "clone", "-q", host.done("git", "remote", "get-url", "origin").strip(), forge)
    sh(host, f"{script}\ngit push -q origin main", cwd=forge)


def lockable_claims(host):
    claims = hub_client.claims(host.env)
    return [claim for claim in claims if claim["task_id"].startswith("lockable:") and claim["status"] != "revoked"]


def claimed(host):
    return {*claim["paths"] for claim in lockable_claims(host)}


def task_of(host, path):
    (task,) = [claim["task_id"] for claim in lockable_claims(host) if path in claim["paths"]]
    return task


def holder_of(host, path):
    (holder,) = [claim["owner"] for claim in lockable_claims(host) if path in claim["paths"]]
    return holder


def settled(owner, member):
    """Return the claimed lockable files, once both hubs have acted on all that has happened."""
    settle(member, owner)
    return claimed(owner)


def start_gallery(*hosts):
    on_the_forge(hosts[0], GALLERY)
    for host in hosts:
        host.done("git", "pull", "-q")
        settle(host)
