"""Stage 4 of an undo: check the draft.

A check can refuse the undo or leave a file out of it. It never changes the content that was drafted for a file.
"""
