"""The SQL of the edit history, by table. `Store` offers these queries, and only it imports them."""
