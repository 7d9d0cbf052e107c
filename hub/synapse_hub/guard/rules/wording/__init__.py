"""Write the messages for a decision: the refusal that the agent reads, and the question that the user is asked.

Nothing in this package decides whether a call is allowed.
"""
