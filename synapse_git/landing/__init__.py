"""Land branches: wait for the turn, combine each with main in its worktree, test that, and move main.

Git combines the branch in its worktree, because ``merge-tree`` neither signs commits nor runs the user's hooks. The
branch stays checked out during the tests: after a kill, an agent on a detached HEAD would commit to no branch.

Files that appear during the tests are never deleted, since one may be a person's save. It may also be why the tests
passed, so they are repeated in a private copy.
"""
