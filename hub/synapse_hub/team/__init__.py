"""Hubs of several machines as one team: one of them grants in a namespace, and the others ask it.

An agent keeps its short name on its own machine, so that joining or leaving a team breaks no running script.
"""
