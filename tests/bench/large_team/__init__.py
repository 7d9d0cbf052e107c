"""What a large team costs its owner and a member."""
