"""The hub's event log, from which it rebuilds its state at each start.

`journal` appends and replays events. `sqlite_store` keeps the rows, and `postgres_store` shares them between hubs. A
hash chain reveals a row that was altered. A separate high-water mark reveals rows that are missing at the end.
"""
