"""The tests that run real processes, as one package for pytest. CONTRIBUTING.md explains how to run them."""

import pytest

# Shared checks then print the values of a failed assertion, as the tests do.
pytest.register_assert_rewrite("tests.lab", "tests.deploy", "tests.released")
