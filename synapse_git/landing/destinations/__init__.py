"""Deliver a tested branch: either move the local main to it, or push it and open a pull request.

The state of a pushed branch is read from remote-tracking refs. They work offline, with every hosting service, and
without a token.

A branch may once have been pushed under another name. That name is reused only if the branch tracks it, or if it has a
pull request. Otherwise it may be a backup, or a branch that triggers a deployment.

Before a forced push, the branch's reflog is checked step by step. Comparing only the old and the new tip would refuse
every amended commit. Git's ``--force-if-includes`` is not enough either: it would drop a colleague's commit that was
pulled and then removed by a reset.
"""
