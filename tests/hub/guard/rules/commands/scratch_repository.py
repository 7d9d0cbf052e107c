"""Set up a scratch repository in which generated commands run."""

import os

# The guard asks Git only in a repository that has its hook.
MARK_AS_GUARDED = "mkdir .git/hooks && printf '\\n# synapse-git hook \\n' >.git/hooks/pre-applypatch"


def environment(top):
    """Return the environment for commands in the repository ``top``, isolated from the user's Git setup."""
    identity = {f"GIT_{role}_{part}": "t" for role in ("AUTHOR", "COMMITTER") for part in ("NAME", "EMAIL")}
    isolated = {"HOME": os.devnull, "GIT_CONFIG_NOSYSTEM": "1", "GIT_CEILING_DIRECTORIES": str(top.parent)}
    return {"PATH": os.environ["PATH"], "LC_ALL": "C", "GIT_EDITOR": "true", **identity, **isolated}
