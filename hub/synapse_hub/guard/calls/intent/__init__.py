"""What a call is about to do, as far as its arguments tell."""
