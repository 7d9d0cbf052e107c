"""Work out what an agent changed in each of its turns. A "turn" is all that an agent does for one prompt."""
