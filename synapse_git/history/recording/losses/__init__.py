"""Tell whether the lines that left a file are lost, survive elsewhere, or have come back."""
