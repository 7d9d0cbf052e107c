"""Add worktrees and submodules with Git itself."""


def add_worktree(box, root, place="../cart"):
    box.done("git", "worktree", "add", "-q", "-b", "cart", place, cwd=root)
    return (root / place).resolve()


def add_submodule(box, root, source, path):
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "-q", "add", source, path, cwd=root)
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "-q", "update", "--init", "--recursive", cwd=root)
    box.done("git", "commit", "-qm", "submodule", cwd=root)
