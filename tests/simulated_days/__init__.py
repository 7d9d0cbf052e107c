"""A seeded simulation of a working day of people and coding agents, whose results are checked with plain Git.

A seed picks a kind of repository and team (`worlds`), and then a random sequence of `steps`, such as an edit, a commit
or an undo. The steps run through the command line and the installed hooks, with real hubs. Start reading at
`play.play`.

Even seeds play an *ordinary* day: one person with one or two agents, at the rates in `steps.ordinary`. Odd seeds draw
their world. `test_days` plays *basic* days, whose steps never change, and which together cover every value in `worlds`.
The simulated people and agents follow the advice that the product prints.

The simulation keeps its own record of what is true. Every line that somebody writes has a unique *mark*, such as
``ann_0042``, and each branch's base is recorded when the branch is made. The `properties` compare the product's
behaviour with only those facts and with Git (`oracle`). Nothing here imports the product. A run also fails if `land`
and `tidy` refuse more than half of what plain Git could do.

The hooks see a joined command (``a && b``) as one line, but its parts run in separate shells, so that the oracle sees
the states between them. Not simulated: a declined question that ends the turn, and a user's save during a script, a
formatter or a background command.

Goals: no violation on ordinary days, and on at most 1 % of the others; doubt about who made a change in at most 2 % of
the turns; at most 15 % of the approval questions needless, which means that the call touched nobody else's lines.
"""
