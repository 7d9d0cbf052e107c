"""The hub's event log, from which it rebuilds its state at each start.

`journal` appends and replays events. `sqlite_store` keeps the rows, and `postgres_store` shares them between hubs.
A hash chain shows a changed row, and a separate high-water mark shows rows that are missing at the end.
"""
