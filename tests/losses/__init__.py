"""Makes the mistakes that could lose data, on real processes, and checks that each loss is prevented or recoverable.

A loss is prevented if the primary serves the acknowledged keys. It is recoverable if `tanist set-aside show` prints them.
Each test prints where the keys were found.
"""
