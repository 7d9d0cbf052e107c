"""The work under a claim, as Git shows it: what it is, its report, whose a change is, and whether it is merged."""
