# SPDX-License-Identifier: Apache-2.0
"""Defines the errors that users can catch. Wrong arguments raise plain TypeError or ValueError instead."""


class MergewiseError(Exception):
    """The base class of Mergewise's own errors."""


class BucketError(MergewiseError, RuntimeError):
    """The bucket search or a deferred update failed. The message is one sentence for the user.

    After a search, all ranks raise this with the same message.
    """


class CompressionError(MergewiseError, RuntimeError):
    """The compression kernels are missing or cannot work here, or the ranks' hooks do not fit together."""


class PlanError(MergewiseError, ValueError):
    """A plan cannot be read, or does not fit the model."""


class UnusedParameterError(MergewiseError, RuntimeError):
    """Parameters of a plan got no gradient. The message names them."""


class TorchMissingError(MergewiseError, ImportError):
    """PyTorch is not installed."""
