# SPDX-License-Identifier: Apache-2.0
"""Tests how lists of names are joined and abbreviated."""

import pytest
from mergewise_report.lists import listed


@pytest.mark.parametrize(
    ("names", "plain", "with_and"),
    [
        ("", "", ""),
        ("a", "a", "a"),
        ("ab", "a, b", "a and b"),
        ("abc", "a, b, c", "a, b and c"),
        ("abcde", "a, b, c and 2 more", "a, b, c and 2 more"),
    ],
)
def test_a_long_list_counts_the_rest(names, plain, with_and):
    assert (listed(list(names), 3), listed(list(names), 3, " and ")) == (plain, with_and)
