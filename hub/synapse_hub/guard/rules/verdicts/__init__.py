"""From facts to objections, and from those to one verdict. Nothing here knows Git or wording."""
