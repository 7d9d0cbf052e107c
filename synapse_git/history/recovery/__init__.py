"""Find lost work, and bring it back."""
