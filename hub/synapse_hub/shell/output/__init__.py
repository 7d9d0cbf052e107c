"""Predict the output of programs such as ``find`` and ``grep``, when the rest of a command line depends on it."""
