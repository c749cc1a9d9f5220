"""Compares Tanist with Redis and Valkey, and runs their test suites and tools."""
