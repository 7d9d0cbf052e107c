"""Claim the changed files that have Git's attribute ``lockable``, and alert the user to changes that are at risk.

A machine "has a change" of a file if a version that was made on it is not merged, and still exists there: in a
checkout, an index, a stash or the tip of a branch. Of the machines that have a change, one holds the file, for as long
as it has one. The others are warned, and any of them gets the file when the holder is done.

    observing     Git and the ledger      ->  a clone's changes
    plan, alerts  changes, known claims   ->  take, free, report, alert; pure functions
    project       applies the plan for all clones of one project, in the thread of a `worker`

Events only wake the worker, so a missed event costs only time. The rest of the hub starts at `reconciler`.
"""
