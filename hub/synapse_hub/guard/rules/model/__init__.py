"""The data types and helpers that the guard's look-ups share.

A look-up finds out whose work a command would touch. Its results are the "facts" in `facts`.
"""
