"""Which agents are there, what they are told, and what the person has allowed them."""
