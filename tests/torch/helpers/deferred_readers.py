# SPDX-License-Identifier: Apache-2.0
"""The cases of train_deferred.py in which code tests the class of a weight, or reads its memory past that class."""

from functools import partial

import mergewise
import torch
from deferred_life import raises
from deferred_loops import gradients, loop_case, weights
from deferred_models import extension, model_case, scaled
from deferred_training import ADAMW, CASES, Net, batch, case, flat, mlp, plan_for, squared_error
from torch import nn
from torch.utils._python_dispatch import TorchDispatchMode

FUSED = partial(ADAMW, fused=True)  # Autograd does not notice if it changes a weight that a graph has saved.
PADDING = torch.arange(6) >= torch.tensor([[6], [3], [4], [2]])


def encode(self, tokens):
    return self.body(self.table(tokens), src_key_padding_mask=PADDING)


def validates(t, early_tensors=1, prepare=lambda model: model.eval(), has_grad=False):
    """The embedding has one tensor and each layer has 12. All but so many at the start are deferred."""
    body = nn.TransformerEncoder(nn.TransformerEncoderLayer(16, 2, 32, batch_first=True), 3)
    model = Net(encode, table=nn.Embedding(50, 16), body=body)
    t.start(
        model,
        plan=plan_for(model, [37 - early_tensors, 37], [0]),
        loss=lambda net: (net(torch.randint(50, (4, 6))) - torch.randn(16)).square().mean(),
    )
    t.run()
    prepare(model)
    with torch.set_grad_enabled(has_grad):
        return [model(torch.randint(50, (4, 6)))]


CASES["encoder_is_validated"] = validates
CASES["encoder_with_an_early_layer_is_validated"] = partial(validates, early_tensors=13)
CASES["encoder_layers_are_validated"] = partial(validates, prepare=lambda model: model.body.layers.eval())
CASES["frozen_encoder_is_validated"] = partial(
    validates, prepare=lambda model: model.eval().requires_grad_(False), has_grad=True
)


@case
def attention_gets_a_nested_tensor(t):
    attention = nn.MultiheadAttention(16, 2, batch_first=True)
    t.start(mlp(Net(lambda s, x: s.attention(x, x, x)[0], attention=attention)))
    t.run()
    nested = torch.nested.nested_tensor([batch(), batch()[:3]])
    with torch.no_grad():
        return attention.eval()(nested, nested, nested)[0].unbind()


loop_case("weight_becomes_a_new_parameter", after=lambda t: nn.Parameter(weights(t)[-2]).detach().clone())
loop_case("weight_gets_a_subclass", after=lambda t: weights(t)[-2].as_subclass(torch.Tensor).clone())
loop_case("gradient_gets_other_memory", lambda t: gradients(t)[-2].set_(torch.eye(16)).clone())


def shares(t, alias, steps_before=0):
    model = t.start(mlp(), ADAMW)
    t.run(steps=range(steps_before))
    model[-1].weight.data = alias(model[0][0].weight.data)
    return t.run()


def in_one_vector():
    model = mlp()
    nn.utils.vector_to_parameters(flat(model.parameters()), model.parameters())
    return model


def on_one_array():
    model = mlp()
    array = torch.randn(24, 16).numpy()
    model[0][0].weight.data = torch.from_numpy(array[:16])
    model[-1].weight.data = torch.from_numpy(array[8:]).t()
    return model


CASES["weights_share_memory"] = partial(shares, alias=torch.t)
CASES["weights_share_memory_later"] = partial(shares, alias=torch.detach, steps_before=4)
model_case("weights_overlap_in_an_array", on_one_array)
model_case("weights_are_shared_with_processes", lambda: mlp().share_memory())
model_case("weights_are_neighbors_in_one_vector", in_one_vector)


class Product(torch.autograd.Function):
    """An extension whose backward pass is written in Python."""

    @staticmethod
    def forward(context, x, weight):
        context.save_for_backward(x, weight)
        return extension(x, weight)

    @staticmethod
    def backward(context, gradient):
        x, weight = context.saved_tensors
        return gradient * weight, (gradient * x).sum(0)


def with_parent(run):
    return Net(
        lambda s, x: s.parent(s.first(x)),
        first=nn.Linear(16, 16, bias=False),
        parent=Net(run, child=scaled(lambda s, x: x * s.scale)),
    )


def reads_then_calls(self, x):
    return self.child(extension(x, self.child.scale))


def with_penalty(net):
    return squared_error(net) + sum(weight.square().sum() for weight in net.parameters())


def starts_with_parent(t, run, **options):
    model = with_parent(run)
    return t.start(model, FUSED, plan=plan_for(model, [1, 2], [0]), **options)


def reads(t, run, **options):
    starts_with_parent(t, run, **options)
    return [*t.run(), t.evaluate()]


CASES["extension_with_python_backward"] = partial(reads, run=lambda s, x: Product.apply(x, s.child.scale))
CASES["extension_then_penalty"] = partial(reads, run=lambda s, x: extension(x, s.child.scale), loss=with_penalty)
CASES["extension_then_its_layer"] = partial(reads, run=reads_then_calls)
CASES["extension_only_in_validation"] = partial(
    reads, run=lambda s, x: s.child(x) if s.training else extension(x, s.child.scale)
)
model_case("torchscript_then_penalty", lambda: mlp(torch.jit.script(mlp())), FUSED, loss=with_penalty)


def reads_later(t, read):
    """The weight is late by now, so DDP's result is out of reach."""
    model = starts_with_parent(t, lambda s, x: s.child(x))
    t.run()
    if t.defers:
        with raises(mergewise.BucketError, "parent.child.scale was used before its deferred update"):
            read(t, model.parent)


def in_the_pass(t, parent):
    parent.run = reads_then_calls
    t.backward()


CASES["extension_then_its_layer_later"] = partial(reads_later, read=in_the_pass)
CASES["extension_before_the_pass"] = partial(
    reads_later, read=lambda t, parent: t.net(extension(batch(), parent.child.scale))
)
CASES["extension_in_a_penalty_before_the_pass"] = partial(
    reads_later, read=lambda t, parent: extension(parent.child.scale, parent.child.scale) + t.net(batch())
)


class Memory(TorchDispatchMode):
    """Lets the next call of the operator `failing` run out of memory."""

    failing = None

    def __torch_dispatch__(self, operator, types, args=(), kwargs=None):
        if operator.overloadpacket is self.failing:
            self.failing = None
            raise torch.OutOfMemoryError("out of memory")
        return operator(*args, **kwargs or {})


@case
def out_of_memory_in_a_layer(t):
    def with_retry(net):
        memory.failing = torch.ops.aten.sigmoid
        with raises(torch.OutOfMemoryError, "out of memory"):
            squared_error(net)
        return squared_error(net)

    with Memory() as memory:
        t.start(mlp(nn.Sigmoid()), ADAMW, loss=with_retry)
        return t.run()


@case
def out_of_memory_in_an_update(t):
    """AdamW has changed its moments by then, so nothing may go on, however often the loop catches the error."""
    with Memory() as memory:
        t.start(mlp(), ADAMW)
        t.run()
        memory.failing = torch.ops.aten.sqrt
        for result in t.results:
            for use in (t.backward, t.backward, t.model.state_dict, t.optimizer.step, result.finish, result.remove):
                with raises(mergewise.BucketError, "restart from a checkpoint"):
                    use()
    t.models, t.first = [], []


@case
def callback_after_ddp(t):
    """This is a stated limit. The callback must get NaN, and not numbers that could pass for the mean."""
    queue = torch.autograd.Variable._execution_engine.queue_callback
    seen = []
    t.start(mlp())[-1].weight.register_hook(lambda _: queue(lambda: queue(lambda: seen.append(flat(gradients(t))))))
    found = t.run()
    assert seen[-1].isnan().all() == t.defers
    return found
