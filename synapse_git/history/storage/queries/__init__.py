"""The SQL queries of the edit history, by table. Only `store` imports them, and `Store` offers them all."""
