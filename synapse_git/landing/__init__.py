"""Merge ("land") branches: wait in a queue, combine each branch with main, test the result, and move main to it.

The branch is combined in its own worktree, because ``git merge-tree`` neither signs commits nor runs the user's hooks.
The branch also stays checked out during the tests. With a detached HEAD, an agent would commit to no branch if the
landing were killed.

A file that appears during the tests is never deleted, because a user may have saved it. Such a file may also be the
reason why the tests passed, so they are repeated in a private copy.
"""
