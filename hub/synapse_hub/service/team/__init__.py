"""The hub's operations for teams: joining and leaving, and handling claims that another hub grants.

A team is a set of machines that share a project's claims. One machine's hub, the "owner", grants them.

With the setting `edits = "lock"`, the owner also grants the claims of edits. While the owner is unreachable, edits take
local claims instead. Otherwise the agents in one checkout would lose their protection from each other just because a
colleague's laptop is closed.
"""
