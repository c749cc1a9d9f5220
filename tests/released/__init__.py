"""Tests the files, names and programs of earlier releases with the current program."""
