"""Decide whether an agent's command is allowed, is refused, or needs the user's approval.

There are three stages. `commands` turns each command into "effects", such as discarding files. `lookup` finds the
"facts" for each effect, such as whose changes are in those files. `verdicts` makes the decision from the facts.
"""
