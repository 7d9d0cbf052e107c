"""One writer's checkout: HEAD plus its changes, with the project's environment. `alone` and `split` build on it.

Dependencies are copied and not linked. npm rewrites hard-linked files in place, and through a linked virtualenv ``uv
run`` makes the original import the copy. The checkout's path is rewritten in copied files, since a warning would come
too late for tests that reset the database named in ``.env``.
"""
