"""Build a checkout that has HEAD plus the changes of one agent or user, and the project's installed environment.

The commands `alone` and `split` use this package.

Dependencies are copied, not linked. npm rewrites hard-linked files in place, which would change the original too. And
through a linked virtualenv, ``uv run`` makes the original checkout import the copy's code.

Where a copied file contains the original checkout's path, that path is rewritten. A warning would not be enough: it
would come too late if the tests reset the database that ``.env`` names.
"""
