# SPDX-License-Identifier: Apache-2.0
"""One module for each program whose files are read. files.py finds the files and tells them apart by content."""
