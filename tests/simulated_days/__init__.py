"""Days against Git: a seeded simulation of people and coding agents, judged by plain Git.

A seed draws a world (`worlds`) and then steps (`steps`). They run through the command line and the installed hooks,
with real hubs. Every line that somebody writes has a unique mark, and each branch's base is recorded when it is made.
The `properties` use only those facts and Git (`oracle`). Nothing here imports the product.

The hooks see a joined command as one line, but its parts run in separate shells, so that the oracle sees the states
between them. Not played: a declined question that ends the turn, and a save during a script, a formatter or a
background command. A run also fails if `land` and `tidy` refuse more than half of what plain Git could do.

Goals: no violation on ordinary days, and on at most 1 % of the others; doubt in at most 2 % of the turns; at most 15 %
of the questions needless.
"""
