"""Undo one writer's changes, or some of an agent's turns. A turn is all that an agent does for one prompt.

An undo has five stages: `choose`, `follow`, `decide`, `check` and `write`. Start reading at `planning`.

An undo is all or nothing, because nobody wants half of a change. It updates the index first and the files second, in
case it is killed in between. A repeated undo finds the changes by looking at the files. If the files had been updated
first, the repeated undo would find nothing, and the changes would stay staged.

Lines are normally removed according to who wrote them. If the changes to a file are already committed, a clean merge by
Git takes precedence, because it gives the same result as ``git revert``.

A refused undo writes no conflict markers, since many refusals are about names or syntax, which markers cannot show. An
undo covers one checkout, and an interrupted undo is not rolled back: nothing is lost, and the next command is printed.
"""
