"""Decide whether some uncommitted changes still work if the other changes are left out.

Start at `divide.divide`. No hook imports this package. The "result" is a file with only the changes that stay.

Each line has an "anchor": the line that opens its block, or the line that it continues or decorates. Where a change
that stays is adjacent to a change that is left out, every line must have the same anchor in the result as before. This
one comparison covers decorators, clauses and sections.

Parsers only check the result and never generate it, so the user's layout is preserved. In a file without a parser,
adjacent changes count as dependent on each other, unless an earlier version of the file had exactly the result's text
at that position.
"""
