"""The work under a claim, as Git shows it: what it is, its report, whose a change is, and whether it is merged.

By default, a merge ends only a claim that was taken with ``--until-merged``. Any other claim may be meant for the next
pull request too.
"""
