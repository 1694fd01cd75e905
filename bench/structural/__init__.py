"""The cases of `costs`. Each is a module whose `measure` returns rows of the table."""
