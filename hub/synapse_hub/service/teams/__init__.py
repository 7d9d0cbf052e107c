"""What the hub does as a member or owner of a team: joining and leaving, and claims that another hub grants."""
