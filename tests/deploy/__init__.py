"""Tests the packages, the image, the chart, the alerts and the procedures of the manual."""
