"""The history on disk: the database, the contents, their upkeep, and the formats of earlier releases."""
