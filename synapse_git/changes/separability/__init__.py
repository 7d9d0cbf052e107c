"""Whether a part of the uncommitted changes can stand without the rest. `divide.divide` decides; no hook imports it.

Each line has an anchor: the line that opens its block, or that it continues or decorates. Where changes touch, every
line must keep its anchor. This one comparison covers decorators, clauses and sections.

Parsers only check the result, so the user's layout stays. Without a parser, changes that touch are tied, unless the
file once had that place exactly as the result has it.
"""
