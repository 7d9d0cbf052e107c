"""Decide whether a call may run, given the facts about whose work it would touch.

`objections` lists the harm that each fact implies, and `decision` reaches one verdict. Neither runs Git or writes
messages.
"""
