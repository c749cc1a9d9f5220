"""Tests what applications with real client libraries see of faults."""
