"""Read source code: its structure, and what each name does. `parsers` chooses the reader, and loads it on demand.

Python is read with `ast`, because the tree-sitter grammar accepts an empty block. tree-sitter reads what `ast` rejects,
since a project may use a newer Python. Each grammar is a package of its own, because the language pack downloads at run
time.
"""
