# SPDX-License-Identifier: Apache-2.0
"""Defines the errors that users can catch. Wrong arguments raise plain TypeError or ValueError instead."""


class MergewiseError(Exception):
    """The base class of Mergewise's own errors."""


class BucketError(MergewiseError, RuntimeError):
    """The bucket search or a deferred update failed. The message is one sentence for the user.

    After a search, all ranks raise this with the same message. Under defer_updates(), it has these main causes:

    - An error interrupts a deferred update, for example because memory runs out. The update runs inside the forward
      pass and cannot be repeated, so each later use of its weights raises too. Restart from a checkpoint.
    - Compiled code has read a weight before its update. defer_updates() looks for TorchScript and C++ extensions in the
      second step's forward pass, and never defers the buckets whose weights they read. The error means that the code
      first ran in a later step, or ran before the forward pass. Before that code runs, call finish() on the object that
      defer_updates() returned.
    """


class CompressionError(MergewiseError, RuntimeError):
    """The compression kernels are missing or cannot work here, or the ranks' hooks do not fit together.

    An optimizer's step() raises this if both the optimizer and dgc have a momentum.
    """


class PlanError(MergewiseError, ValueError):
    """A plan cannot be read, or does not fit the model."""


class UnusedParameterError(MergewiseError, RuntimeError):
    """Parameters of a plan got no gradient. The message names them."""


class TorchMissingError(MergewiseError, ImportError):
    """PyTorch is not installed."""
