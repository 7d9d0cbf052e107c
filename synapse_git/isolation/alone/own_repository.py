"""Write the ``.git`` directory of a private copy of a checkout, so that commands can use Git there.

That repository borrows the original's objects and has copies of its refs, but has no remotes and no hooks. It is
written anew for each run, so whatever a command does with Git there has no lasting effect.
"""

import os
import re
from contextlib import suppress

from synapse_git.changes.plumbing import index
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.isolation.files import mirror
from synapse_git.repo import branch_refs, filter_state, git_config, refs
from synapse_git.repo.settings import SETUP_EXCLUDE

# Matches the keys of the Git settings that the copy takes over from the original.
_SETTINGS = r"^(user\.|filter\.|core\.(autocrlf|eol|filemode|symlinks|ignorecase|precomposeunicode|excludesfile)$)"
_SHARED_FILES = ("shallow", "info/exclude", "info/attributes")


def write(original: WorkingTree, root: str, head: str) -> None:
    """Write all of ``root/.git`` except the index. Raises: CheckoutError, OSError.

    ``head`` is the commit for HEAD, or '' if there is no commit yet.
    """
    git_dir, common_dir = f"{root}/.git", original.common_dir
    branch = refs.branch(original.git_dir) if head == refs.head(original.git_dir) else ""
    packed, symbolic = _refs(original)
    contents = {
        "HEAD": f"ref: refs/heads/{branch}\n" if branch else f"{head}\n",
        "config": _configuration(original),
        "packed-refs": packed,
        **symbolic,
        "objects/info/alternates": f"{common_dir}/objects\n",
        **({f"refs/heads/{branch}": f"{head}\n"} if branch and head else {}),
    }
    # Empty the directory, but keep it. Replacing it would change the modification time of `root`, and Git would then
    # rewrite the copy's index.
    mirror.make_empty(git_dir)
    os.mkdir(f"{git_dir}/refs")
    for path, text in contents.items():
        mirror.put_file(mirror.make_parents(git_dir, path), os.fsencode(text), 0o644)
    filter_state.share(original.git_dir, git_dir)
    for path in _SHARED_FILES:
        with suppress(FileNotFoundError):
            mirror.copy_file(f"{common_dir}/{path}", mirror.make_parents(git_dir, path))


def put_index(root: str, index_file: str) -> None:
    """Copy ``index_file`` into the copy's repository as its index. Raises: OSError."""
    mirror.copy_file(index_file, f"{root}/.git/index")


def _refs(original: WorkingTree) -> tuple[str, dict[str, str]]:
    """Return the text of ``packed-refs``, and the file of each symbolic ref, such as ``origin/HEAD``."""
    packed, symbolic = [], {}
    for ref in branch_refs.read(original.root, "refs/heads", "refs/tags", "refs/remotes", dated=False).values():
        if ref.leads_to:
            symbolic[ref.name] = f"ref: {ref.leads_to}\n"
        else:
            packed.append(f"{ref.commit} {ref.name}\n")
    return "".join(packed), symbolic


def _configuration(original: WorkingTree) -> str:
    """Return the text of the copy's ``config`` file."""
    entries = git_config.read(original.root, os.environ).entries
    settings = {entry.key: entry.value for entry in entries if re.match(_SETTINGS, entry.key)}
    # After `synapse-git setup`, the agents' hooks install synapse-git in the repositories that agents work in. Exclude
    # the copy from that.
    settings[SETUP_EXCLUDE.key] = "*"
    if (object_format := index.object_format(original)) != "sha1":
        settings |= {"core.repositoryformatversion": "1", "extensions.objectformat": object_format}
    return git_config.file_text(settings.items())
