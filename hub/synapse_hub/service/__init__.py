"""The hub's operations, as Python calls that return values. The routes and the guard call them."""
