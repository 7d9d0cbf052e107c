"""Find merges that Git makes without a conflict, and whose result is broken. Start reading in `finder`."""
