"""Services that show or change the work in checkouts: the overview, the page, undo, split and conflict warnings."""
