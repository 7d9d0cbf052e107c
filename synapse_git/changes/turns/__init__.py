"""What an agent changed in each of its turns."""
