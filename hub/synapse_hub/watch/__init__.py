"""The watcher: threads of the hub that record what is written in checkouts, and look for conflicts.

``git status`` is too slow to run around each tool call, so the hub follows file events. On Linux it uses inotify
directly, because watchfiles hides overflows, follows links, and cannot leave out ``node_modules``.

Each checkout has its own thread, so a disk that hangs blocks no other. These threads share the interpreter with every
hook, so no step may hold the GIL for long.
"""
