"""Read source code: its structure, and what each name does. `parsers` chooses the reader, and loads it on demand."""
