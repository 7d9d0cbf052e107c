"""Where a tested branch goes: onto the local main, or into a pull request.

A branch's state comes from remote-tracking refs, which work offline, for every forge, and without a token. Another name
that it was pushed to is reused only if it is tracked or has a pull request: it may be a backup, or deploy.

A forced push follows the reflog step by step. Comparing only the ends would refuse every amend, and
``--force-if-includes`` would drop a colleague's commit that was pulled and then reset away.
"""
