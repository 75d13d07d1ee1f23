# SPDX-License-Identifier: Apache-2.0
"""The cases of train_deferred.py in which the loop is plain, and the model or its optimizer is special."""

from functools import partial
from unittest import mock

import peft
import torch
import transformers as hf
from deferred_training import ADAMW, CASES, SGD, Net, batch, block, case, mlp, plan_for, rank
from mergewise_torch.attachment.support import OPTIMIZERS
from torch import nn
from torch.utils.checkpoint import checkpoint, create_selective_checkpoint_contexts
from torchvision import models as tv
from torchvision import tv_tensors

SMALL = {
    "vocab_size": 50,
    "hidden_size": 16,
    "num_hidden_layers": 2,
    "num_attention_heads": 2,
    "intermediate_size": 32,
    "max_position_embeddings": 8,
}
UNUSED = {"find_unused_parameters": True}


def model_case(name, build, *makers, tolerance=1e-9, **options):
    def run(t):
        t.tolerance = tolerance
        t.start(build(), *makers, **options)
        return t.run()

    CASES[name] = run


def images(side):
    def loss(net):
        outputs = net(torch.randn(4, 3, side, side))
        return (torch.stack([*outputs]) if isinstance(outputs, tuple) else outputs).sub(1).square().mean()

    return loss


def words(net):
    return net(input_ids=(ids := torch.randint(3, 50, (2, 8))), labels=ids).loss


def first_output(net):
    return net(torch.randint(50, (2, 8)))[0].sub(torch.randn(16)).square().mean()


def layers(count, inputs=16):
    return nn.ModuleList(nn.Linear(inputs, 16) for _ in range(count))


def llama(checkpointing=None):
    model = hf.LlamaForCausalLM(hf.LlamaConfig(**SMALL, use_cache=False))
    if checkpointing is not None:
        model.gradient_checkpointing_enable(gradient_checkpointing_kwargs=checkpointing)
    return model


def inception():
    narrow = tv.inception.BasicConv2d
    with mock.patch.object(tv.inception, "BasicConv2d", lambda a, b, **rest: narrow(a // 16 or a, b // 16, **rest)):
        model = tv.Inception3(init_weights=False)
    model.fc, model.AuxLogits.fc = nn.Linear(128, 5), nn.Linear(48, 5)
    return model


def u_net(self, x):
    skips = [x := down(x).tanh() for down in self.down]
    for up in self.up[::-1]:
        x = up(torch.cat([x, skips.pop()], 1)).tanh()
    return self.head(x)


def frozen(model, *names):
    for name in names:
        model.get_submodule(name).requires_grad_(False)
    return model


def tie(model, one, other):
    model.get_submodule(one).weight = model.get_submodule(other).weight
    return model


def codebook(self, x):
    self.mean = 0.5 * self.mean + 0.5 * x.detach().mean(0)
    return x - self.mean


def clamps(self, x):
    self.scale.data.clamp_(0.9999, 1.0001)
    return self.scale * x


def checkpointed(**options):
    return Net(lambda s, x: s.c(checkpoint(s.b, s.a(x), **options)), a=block(), b=mlp(nn.Dropout(0.2)), c=block())


def selective():
    saved = [torch.ops.aten.addmm.default, torch.ops.aten.mm.default, torch.ops.aten.mul.Tensor]
    return checkpointed(use_reentrant=False, context_fn=partial(create_selective_checkpoint_contexts, saved))


def of_rank(make, ndim):
    return lambda weights: make([weight for weight in weights if weight.ndim == ndim])


def in_groups(weights):
    return ADAMW(
        [
            {"params": [w for w in weights if w.ndim > 1], "weight_decay": 0.5},
            {"params": [w for w in weights if w.ndim < 2], "weight_decay": 0, "lr": 0.003},
        ],
        fused=True,
    )


def extension(x, weight):
    """Like a compiled extension, it does not ask for the weight's class."""
    with torch._C.DisableTorchFunction():
        return x * weight


def scaled(run):
    return Net(run, scale=nn.Parameter(torch.ones(16)))


mobile = tv.efficientnet.MBConvConfig
model_case("resnet", lambda: tv.ResNet(tv.resnet.Bottleneck, [1] * 4, 5, width_per_group=2), loss=images(33))
model_case("densenet", lambda: tv.DenseNet(4, (3, 3), 8, num_classes=5), loss=images(32))
model_case("inception", inception, loss=images(299), tolerance=1e-6)
model_case(
    "efficientnet",
    lambda: tv.EfficientNet([mobile(1, 3, 1, 8, 8, 1), mobile(4, 3, 2, 8, 16, 2)], 0.2, num_classes=5),
    loss=images(16),
)
model_case("vit", lambda: tv.VisionTransformer(8, 4, 2, 2, 16, 32, num_classes=5), loss=images(8))
model_case("swin", lambda: tv.SwinTransformer([2, 2], 8, [2, 1], [2, 2], [2, 2], num_classes=5), loss=images(8))
model_case("bert_tied", lambda: hf.BertForMaskedLM(hf.BertConfig(**SMALL)), loss=words)
model_case("bert_unused_pooler", lambda: hf.BertModel(hf.BertConfig(**SMALL)), loss=first_output, **UNUSED)
model_case("bert_frozen_pooler", lambda: frozen(hf.BertModel(hf.BertConfig(**SMALL)), "pooler"), loss=first_output)
model_case(
    "gpt2",
    lambda: hf.GPT2LMHeadModel(hf.GPT2Config(**SMALL, bos_token_id=0, eos_token_id=0)),
    loss=words,
    tolerance=1e-5,
)
# These models compute their norms or their loss in float32.
language_case = partial(model_case, loss=words, tolerance=1e-5)
language_case("llama", llama)
language_case("llama_checkpointed", partial(llama, {"use_reentrant": False}))
language_case("llama_checkpointed_reentrant", partial(llama, {"use_reentrant": True}))
language_case(
    "llama_lora", lambda: peft.get_peft_model(llama(), peft.LoraConfig(r=2, target_modules=["q_proj", "v_proj"]))
)
language_case(
    "t5",
    lambda: hf.T5ForConditionalGeneration(
        hf.T5Config(vocab_size=50, d_model=16, d_kv=8, d_ff=32, num_layers=2, num_heads=2, decoder_start_token_id=0)
    ),
)
model_case("u_net", lambda: Net(u_net, head=block(), up=layers(4, 32), down=layers(4)))
model_case("lstm", lambda: mlp(Net(lambda s, x: s.cell(x)[0], cell=nn.LSTM(16, 16, 2))))
model_case("many_segments", lambda: mlp(nn.Linear(16, 30001), nn.Tanh(), nn.Linear(30001, 16)))
model_case("called_twice", lambda: Net(lambda s, x: s.c(s.b(s.a(s.b(x)))), a=block(), b=block(), c=block()))
model_case("module_list", lambda: Net(lambda s, x: sum(each(s.a(x)) for each in s.list), a=mlp(), list=layers(2)))
model_case("tied_and_frozen", lambda: frozen(tie(mlp(), "4", "0.0"), "1"))
model_case("shared_by_two_layers", lambda: tie(mlp(), "4", "1.0"))
model_case("weight_used_elsewhere", lambda: Net(lambda s, x: s.b(s.a(x)) @ s.b[1][0].weight, a=mlp(), b=mlp()))
model_case(
    "concatenated_weights",
    lambda: mlp(
        Net(lambda s, x: x @ torch.cat([*s.parts]), parts=nn.ParameterList(torch.randn(8, 16) for _ in range(2)))
    ),
)
model_case(
    "parametrized",
    lambda: mlp(nn.utils.parametrizations.weight_norm(nn.Linear(16, 16)), nn.utils.spectral_norm(nn.Linear(16, 16))),
)
model_case("branch_skipped_on_one_rank", lambda: mlp(Net(lambda s, x: s.a(x) if rank() else x, a=block())), **UNUSED)
model_case("each_rank_its_expert", lambda: mlp(Net(lambda s, x: s.list[rank() % 2](x), list=layers(2))), **UNUSED)
model_case(
    "each_rank_its_order", lambda: mlp(Net(lambda s, x: s.list[rank() % 2](s.list[1 - rank() % 2](x)), list=layers(2)))
)
model_case("in_place_relu", lambda: mlp(nn.Unflatten(1, (1, 16)), nn.Linear(16, 16), nn.ReLU(True), nn.Flatten()))
model_case(
    "scalar_and_empty_parameters",
    lambda: mlp(
        Net(
            lambda s, x: s.scale * x + s.none.sum(),
            scale=nn.Parameter(torch.tensor(2.0)),
            none=nn.Parameter(torch.ones(0)),
        )
    ),
)
model_case("frozen_layers", lambda: frozen(mlp(), "0", "2"))
model_case("buffer_used_in_training", lambda: mlp(Net(codebook, mean=nn.Buffer(torch.zeros(16)))))
model_case(
    "random_buffer_outside_the_state_dict",
    lambda: mlp(
        Net(
            lambda s, x: (x @ s.turn).sin(),
            turn=nn.Buffer(torch.randn(16, 16, generator=torch.Generator().manual_seed(rank())), persistent=False),
        )
    ),
)
model_case("forward_clamps_a_weight", lambda: mlp(scaled(clamps)))
model_case(
    "embedding_with_max_norm",
    lambda: mlp(Net(lambda s, x: x + s.table(torch.arange(8)), table=nn.Embedding(8, 16, max_norm=1))),
)
for views in (False, True):
    model_case(
        "channels_last" + "_and_bucket_views" * views,
        lambda: tv.DenseNet(4, (1,), 8, num_classes=5).to(memory_format=torch.channels_last),
        loss=images(16),
        gradient_as_bucket_view=views,
    )
model_case("checkpointing", partial(checkpointed, use_reentrant=False))
model_case("checkpointing_reentrant", partial(checkpointed, use_reentrant=True), gradient_as_bucket_view=True)
model_case("checkpointing_selective", selective, of_rank(partial(torch.optim.Muon, lr=0.02), 2), of_rank(ADAMW, 1))
model_case("two_forward_passes", mlp, loss=lambda net: (net(batch()) - net(batch())).square().mean())
model_case(
    "penalty_on_the_weights",
    mlp,
    loss=lambda net: net(batch()).square().mean() + sum(w.square().sum() for w in net.parameters()),
)
model_case(
    "penalty_on_the_inputs_gradient",
    mlp,
    loss=lambda net: (
        (outputs := net(x := batch().requires_grad_())).mean()
        + torch.autograd.grad(outputs.square().sum(), x, create_graph=True)[0].square().mean()
    ),
)
model_case("inputs_of_another_class", lambda: mlp(scaled(lambda s, x: x.as_subclass(tv_tensors.Mask) * s.scale)))
model_case(
    "functional_transform",
    lambda: mlp(
        Net(
            lambda s, x: x + torch.func.vmap(torch.func.grad(lambda row: s.a(row).square().sum() + s.a(row).sum()))(x),
            a=nn.Sequential(nn.Linear(16, 16), nn.Tanh()),
        )
    ),
)
model_case("extension_in_its_layer", lambda: mlp(scaled(lambda s, x: extension(x, s.scale))))
model_case("torchscript", lambda: mlp(torch.jit.script(block())))
model_case("parameter_groups", mlp, in_groups)
model_case("optimizer_lacks_the_head", mlp, lambda weights: SGD(weights[:-2]))
model_case("two_optimizers_for_all", mlp, SGD, ADAMW)
model_case("sgd_without_momentum", mlp, partial(torch.optim.SGD, lr=0.1))
model_case("sgd_with_nesterov", mlp, partial(SGD, nesterov=True, foreach=True))
model_case("fused_adamw", mlp, partial(ADAMW, fused=True, amsgrad=True))
for name in set(OPTIMIZERS) - {"Muon"}:
    model_case(f"optimizer_{name}", mlp, getattr(torch.optim, name))


@case
def extension_in_a_parent(t):
    model = Net(lambda s, x: extension(s.a(x), s.b.scale), a=mlp(), b=scaled(None))
    t.start(model, plan=plan_for(model, [1, 19], [0]))
    return t.run()


@case
def unequal_initial_weights(t):
    torch.manual_seed(rank())
    t.start(mlp())
    return t.run()


@case
def bf16_autocast(t):
    t.in_float32(2e-2)
    t.start(mlp(), loss=torch.autocast("cpu", torch.bfloat16)(lambda net: (net(batch()) - batch()).square().mean()))
    return t.run()


def in_bf16(t, norms):
    t.in_float32(0.1)
    model = mlp().bfloat16()
    for module in model.modules():
        if isinstance(module, nn.LayerNorm):
            module.to(norms)
    t.start(model, loss=lambda net: (net(batch().bfloat16()) - batch()).square().mean())
    return t.run(max_norm=0.5)


CASES["bf16"] = partial(in_bf16, norms=torch.bfloat16)
CASES["bf16_with_fp32_norms"] = partial(in_bf16, norms=torch.float32)


def changing(t, later):
    """After the first step, the ranks go different ways. The gradients are zeroed, not dropped."""
    model = t.start(
        mlp(Net(lambda s, x: (later if s.late else lambda a, b, x: b(a(x)))(*s.list, x), list=layers(2), late=False)),
        **UNUSED,
    )
    t.optimizer.zero_grad = partial(t.optimizer.zero_grad, False)
    return t.run(after=lambda: setattr(model[2], "late", True))


CASES["later_other_experts"] = partial(changing, later=lambda a, b, x: (a, b)[rank() % 2](x))
CASES["later_other_order"] = partial(changing, later=lambda a, b, x: a(b(x)) if rank() else b(a(x)))
