"""What the hub does as a member or owner of a team: joining and leaving, and claims that another hub grants.

While the owner of a team that locks is away, edits take local claims. Otherwise agents in one checkout would lose their
protection from each other because a colleague's laptop is closed.
"""
