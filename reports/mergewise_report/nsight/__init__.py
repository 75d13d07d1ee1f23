# SPDX-License-Identifier: Apache-2.0
"""Implements `mergewise diagnose` for profiles of Nsight Systems."""
