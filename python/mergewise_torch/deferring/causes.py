# SPDX-License-Identifier: Apache-2.0
"""Names the reasons for which a step loses the gain of deferring."""

import enum
from typing import NamedTuple


class Cause(enum.Enum):
    """Why a bucket could not wait for the next forward pass. Each value follows "because" in a warning."""

    GRADIENTS_USED = "{user} uses the gradients before their update"
    WEIGHTS_USED = "{user} uses the weights before the next forward pass"
    STATE_USED = "{user} uses the optimizer's state before the next forward pass"
    FINISHED = "the loop calls finish()"
    SECOND_BACKWARD = "a second backward pass adds to the gradients"
    SECOND_STEP = "the optimizer makes two steps in a row"
    OPTIMIZER_SAVED = "the optimizer is saved"
    GRADIENT_VIEWED = "a view of a gradient is kept"
    WEIGHT_VIEWED = "a view of a weight or of its state is kept, as in a state_dict() that you have not deleted"
    SHARED_MEMORY = "a weight shares its memory with another weight or another process"
    UNSEEN_READER = "a compiled extension, TorchScript or a second stream uses a weight, or the forward pass does not"
    NEW_STATE = "the optimizer's state is made anew"
    UNUSUAL_UPDATE = "the optimizer is differentiable, or a weight has another class"
    COMPILED_WEIGHTS = "torch.compile reads the weights"
    COMPILED_BACKWARD = "backward() is compiled or captured"
    JOIN = "DDP runs under join()"
    STATIC_GRAPH = "DDP has a static graph"
    INFERENCE = "a module in evaluation mode needs all its weights at once"
    READ_AT_ONCE = "the forward pass reads all deferred weights before it computes with them"
    COLLECTIVE = "a collective in DDP's process group, of your code or its framework, waits behind the all-gathers"
    BUFFERS = (
        "DDP's broadcast of the buffers would wait behind the all-gathers: pass forward_sync_buffers=False to "
        "DDP, or broadcast_buffers=False if your PyTorch lacks that argument"
    )


class Loss(NamedTuple):
    """Tells the user why a step has lost the gain. `user` is the code that has used a late tensor."""

    cause: Cause
    user: str = "the loop"

    def __str__(self) -> str:
        return self.cause.value.format(user=self.user)
