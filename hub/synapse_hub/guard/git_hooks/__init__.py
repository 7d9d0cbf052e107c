"""Decide whether Git may go ahead with a commit, push or ref update. Start reading at `git_hooks.GitHooks`.

Each check that the hooks run has a separate module.
"""
