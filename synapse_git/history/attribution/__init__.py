"""Who wrote a change, judged from the steps of the agents' open calls.

The evidence, strongest first: a step's text has the line; it has the changed words; the file is its target; it is meant
to write, and was running. Beside any other program, a change may be the person's.

A script is assumed to write each file once, and one that only prints or checks values to write nothing. Otherwise the
person's save during the tests that follow would count as the agent's.
"""
