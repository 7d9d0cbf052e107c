"""Track the agents' sessions, the notices that they receive, and the approvals that the user has given them."""
