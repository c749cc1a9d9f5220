"""Runs the commands that the manual shows and that the program prints."""
