"""Handle the Undo and Redo buttons of the web page. `Undoing` does the work, as it does for the CLI.

An Undo request carries a hash of the patch and the files that the page showed. The hash is checked again under the
checkout's lock. So a click never undoes more than the page has shown, and a second click is harmless.
"""
