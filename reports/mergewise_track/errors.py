# SPDX-License-Identifier: Apache-2.0
"""What ends a command early. Each message is one sentence for the user."""


class BadInput(Exception):
    """A file or an argument that cannot be used: exit code 2."""


class NotMeasured(Exception):
    """There is nothing to judge, or measuring failed: exit code 3."""
