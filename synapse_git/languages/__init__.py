"""Parse source code, to find its structure and where each name is defined or used.

Start at `parsers`, which chooses the parser for a file and loads it on demand.

Python is parsed with `ast`, because the tree-sitter grammar wrongly accepts an empty block. Code that `ast` rejects
goes to tree-sitter, which can read around a syntax error. We depend on a separate package for each grammar, because the
all-in-one language pack downloads grammars at run time.
"""
