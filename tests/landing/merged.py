"""Build two branches with a script, and ask whether main has the other's changes."""

from synapse_git.merging import merged_branches


def is_merged(box, root, script):
    prelude = "c() { git add -A; git commit -q --allow-empty -m $1; }"
    tip, main = box.done("sh", "-ec", f"{prelude}; {script}; git rev-parse topic main", cwd=root).split()[-2:]
    return merged_branches.has_changes_of(f"{root}/.git", main, tip)
