"""Run the project's pre-commit hook in a private copy that lacks everybody else's uncommitted changes.

We do not take the other writers' lines out of the checkout itself while the hook runs. Another agent's running script
would silently miss those lines.
"""
