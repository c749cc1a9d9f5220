"""Tests `tanist backup` and `tanist restore` with faults and a real S3 server."""
