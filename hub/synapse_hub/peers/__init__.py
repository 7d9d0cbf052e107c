"""What the hubs of a team say to each other: forwarded requests, the feed of claims, outlines and signatures.

One hub, the "owner", grants all claims in a namespace (a project). The other hubs are its "members", and ask the owner.

An agent keeps its short name on its own machine, so that joining or leaving a team breaks no running script.
"""
