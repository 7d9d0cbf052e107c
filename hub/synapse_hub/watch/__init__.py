"""The watcher: the hub's threads that record changes to files in checkouts, and look for conflicts.

``git status`` is too slow to run around each tool call, so the hub follows file events. On Linux it uses inotify
directly, because watchfiles hides overflows, follows links, and cannot leave out ``node_modules``.

Each checkout has its own thread, so a disk that hangs blocks no other checkout. These threads share the interpreter
with the code that answers hooks, so no step may hold the GIL for long.

Changes are recorded while an agent's command runs, and not only at its end. Those records separate the user's saves
from the command's writes.
"""
