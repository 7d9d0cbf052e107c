"""Undo and Redo as the page asks for them. `Undoing` does the work, as for the commands.

Each action names a hash of the patch and the files, which is checked again under the checkout's lock. So a click never
takes more than the page has shown, and a second click is harmless.
"""
