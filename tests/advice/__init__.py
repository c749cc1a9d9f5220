"""Tests `tanist doctor` and `tanist design` against real deployments."""
