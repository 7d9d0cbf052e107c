"""Measure how often the test for secrets stops an ordinary commit, and how often it misses a key.

python -m tests.bench.secret_alarms REPOSITORY…

Each of a repository's last commits goes through the rule of an agent's commit, as if an agent had written all its
lines. A project's history has no prompts and no ignored files, so nothing counts as a copy of those.
"""

import random
import string
import subprocess
import sys
from contextlib import closing

from synapse_git.base import secret_text
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.repo.git_objects import GitObjects
from synapse_hub.guard.git_hooks import secret_check

COMMITS = 2000
ALPHANUMERIC = string.ascii_letters + string.digits
ALPHABETS = {
    "digits": string.digits,
    "hexadecimal": "0123456789abcdef",
    "HEXADECIMAL": "0123456789ABCDEF",
    "base32": string.ascii_uppercase + "234567",
    "base36": string.ascii_lowercase + string.digits,
    "small letters": string.ascii_lowercase,
    "letters": string.ascii_letters,
    "base62": ALPHANUMERIC,
    "base64": ALPHANUMERIC + "+/",
    "base64url": ALPHANUMERIC + "-_",
    "Django's": string.ascii_lowercase + string.digits + "!@#$%^&*(-_=+)",
}
LENGTHS = (16, 20, 24, 32, 40, 64)


def git(repository, *arguments):
    printed = subprocess.run(["git", "-C", repository, *arguments], capture_output=True, check=True).stdout
    return printed.decode(errors="surrogateescape")


def alarms(repository):
    """Yield each recent commit that is not a merge, with the places at which the rule stops it."""
    git_dir = git(repository, "rev-parse", "--absolute-git-dir").strip()
    with closing(GitObjects(git_dir)) as objects:
        tree = WorkingTree(repository, git_dir, objects)
        for line in git(repository, "rev-list", f"-{COMMITS}", "--no-merges", "--parents", "HEAD").splitlines():
            commit, *parents = line.split()
            options = ("-r", "-z", "--root", "--name-only", "--no-commit-id")
            paths = git(repository, "diff-tree", *options, commit).split("\0")
            entries = {path: objects.entry(commit, path) for path in paths[:-1]}
            secrets = secret_check.new_secrets(tree, parents, entries, lambda *_: (), lambda *_: True)
            yield commit, [secret.place for secret in secrets]


def missed_keys(alphabet, length, count, seed=0):
    """Return how many of ``count`` random keys are not recognised after `API_KEY =`."""
    chance = random.Random(seed)
    keys = ("".join(chance.choices(alphabet, k=length)) for _ in range(count))
    return sum(key not in secret_text.find(f'API_KEY = "{key}"') for key in keys)


if __name__ == "__main__":
    for name, alphabet in ALPHABETS.items():
        missed = {length: missed_keys(alphabet, length, 2000, seed=length) for length in LENGTHS}
        print(f"{name}: missed of 2000 keys, by length: {missed}")
    for repository in sys.argv[1:]:
        commits = dict(alarms(repository))
        stopped = {commit: places for commit, places in commits.items() if places}
        print(f"{repository}: {len(stopped)} of {len(commits)} commits")
        for commit, places in stopped.items():
            print(f"  {commit[:10]} {', '.join(places[:3])}")
