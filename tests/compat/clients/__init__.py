"""Runs real client libraries. The files whose names do not begin with `test_` are their programs."""
