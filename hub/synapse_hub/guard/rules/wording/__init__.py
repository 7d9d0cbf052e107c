"""The words for a decision: the refusal for the agent, and the question for the person. No rule is decided here."""
