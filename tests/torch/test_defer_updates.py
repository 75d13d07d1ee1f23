# SPDX-License-Identifier: Apache-2.0
"""defer_updates() gives DDP's update in these models and loops. It defers in the plain ones, or says why not.

The models are small versions of ResNet, DenseNet, Inception, EfficientNet, ViT, Swin, BERT, GPT-2, Llama with and
without LoRA, T5, an LSTM and nn.TransformerEncoder. Their weights may be tied, frozen or parametrized, share their
memory, or be read by TorchScript or a mock C++ extension.

The steps have clipping, accumulation, activation checkpointing, bf16, a GradScaler, schedulers, closures, skipped
batches, two optimizers, or a forward pass that is repeated after an error. Between steps, the loops validate, save,
resume, copy the model and average the weights. The weights agree up to rounding, although some loops lose the gain.
"""

import subprocess

import pytest
from needs import TORCH_PYTHON
from scenarios import scenarios_of
from torch_ranks import rank_environment

# These defer in at least three steps of each call, and give no warning.
DEFERRED = """
resnet densenet inception efficientnet vit swin bert_tied bert_frozen_pooler gpt2 llama llama_checkpointed
llama_checkpointed_reentrant llama_lora t5 u_net lstm called_twice module_list tied_and_frozen shared_by_two_layers
weight_used_elsewhere concatenated_weights parametrized each_rank_its_order in_place_relu scalar_and_empty_parameters
frozen_layers buffer_used_in_training random_buffer_outside_the_state_dict forward_clamps_a_weight
embedding_with_max_norm channels_last channels_last_and_bucket_views checkpointing checkpointing_reentrant
checkpointing_selective two_forward_passes penalty_on_the_weights penalty_on_the_inputs_gradient inputs_of_another_class
functional_transform extension_in_its_layer extension_appears_later parameter_groups optimizer_lacks_the_head
sgd_without_momentum sgd_with_nesterov fused_adamw optimizer_SGD optimizer_Adam optimizer_AdamW optimizer_Adadelta
optimizer_Adafactor optimizer_Adagrad optimizer_Adamax optimizer_ASGD optimizer_NAdam optimizer_RAdam optimizer_RMSprop
optimizer_Rprop unequal_initial_weights bf16_autocast bf16 bf16_with_fp32_norms many_segments

clipping no_clipping bucket_views clipping_without_foreach clipping_that_checks clipping_in_two_parts
total_norm_is_logged gradients_are_divided gradients_of_the_head_are_dropped gradients_of_the_head_are_zeroed
accumulation accumulation_without_no_sync evaluation_before_the_step a_part_is_evaluated_before_the_step
forward_before_the_step the_loss_is_summed first_rank_evaluates_and_saves weights_are_counted model_is_traced
moments_are_replaced gradients_are_zeroed gradients_are_zeroed_in_bucket_views gradients_are_never_cleared
gradients_are_cleared_after_the_forward_pass batches_are_skipped batches_are_skipped_with_bucket_views
an_infinite_norm_skips_the_step one_cycle learning_rate_in_a_tensor closure optimizer_has_hooks hook_on_a_weight
batch_norm_then_evaluation first_rank_saves_then_resume resume_after_wrapping returns_to_a_checkpoint
gradients_are_deleted

plan plan_in_a_file plan_from_a_trace bad_arguments call_before_ddp called_twice_alike called_with_another_plan
new_optimizer_with_a_call new_ddp removed_and_called_again finished two_models_with_one_optimizer gan
forked_child_reads_the_weights deleted_model_is_freed second_ddp_now_and_then scripting_needs_finish

encoder_is_validated encoder_with_an_early_layer_is_validated encoder_layers_are_validated frozen_encoder_is_validated
attention_gets_a_nested_tensor weights_are_neighbors_in_one_vector extension_only_in_validation
extension_then_its_layer_later extension_before_the_pass out_of_memory_in_a_layer out_of_memory_in_an_update
extension_in_a_penalty_before_the_pass callback_after_ddp

collective_after_the_last_layer collective_beside_the_link_of_gloo saved_and_validated_now_and_then
""".split()  # noqa: SIM905


def by_case(table):
    return [(name, words) for words, names in table.items() for name in names.split()]


LOST = by_case(
    {
        "a GradScaler uses": "grad_scaler grad_scaler_without_overflow grad_scaler_with_fused_adamw",
        "uses the gradients before their update": """
        clipping_twice clipping_by_the_largest clipping_by_value clipping_by_hand a_layers_norm_is_logged
        first_rank_logs_gradients gradients_are_saved gradients_are_clamped_through_data gradients_are_replaced
        gradients_are_clamped_by_assignment gradients_are_summed_again optimizer_gets_hooks_later
        new_optimizer_without_a_call gradient_gets_other_memory""",
        "uses the weights before the next forward pass": """
        weights_are_swapped_by_copies weights_are_swapped_by_assignment weights_are_clamped model_is_copied
        model_is_pickled ddp_is_pickled optimizer_is_copied averaged_model ema_of_state_dict
        weight_becomes_a_new_parameter weight_gets_a_subclass""",
        "uses the optimizer's state": "moments_are_logged moments_are_kept",
        "a view of a weight": "ema_of_kept_state_dict ema_of_kept_state_dict_on_one_rank views_of_moments_are_kept",
        "a view of a gradient": "views_of_gradients_are_kept views_of_bucket_views_are_kept",
        "a compiled extension, TorchScript": """
        extension_in_a_parent torchscript torchscript_then_penalty extension_with_python_backward extension_then_penalty
        extension_then_its_layer""",
        "shares its memory": """weights_share_memory weights_share_memory_later weights_overlap_in_an_array
                            weights_are_shared_with_processes""",
        "torch.compile": """compiled_later compiled_layer_later compiled_step compiled_function_evaluates
                        optimizer_is_compiled compiled_clipping""",
        "two steps in a row": "two_optimizers_for_all two_steps_with_one_gradient",
        "a second backward pass": "second_backward_pass_without_ddp",
        "state is made anew": "state_is_cleared",
        "join()": "join_later",
    }
)
GIVEN_UP = by_case(
    {
        "uses the weights": "weights_are_always_read weights_are_mostly_read called_again_after_giving_up",
        "rank 1 keeps losing the gain, because the loop uses the weights": "second_rank_always_reads",
        "before it computes": "forward_begins_with_a_read",
        "forward_sync_buffers=False": "buffers_on_the_group_of_ddp",
        "evaluation mode": "always_validated",
        "torch.compile": "compiled_for_good",
        "a collective": "collective_between_steps collective_in_the_first_layer",
    }
)
DECLINED = by_case(
    {
        "find_unused_parameters": """bert_unused_pooler branch_skipped_on_one_rank each_rank_its_expert
            later_other_experts
                                 later_other_order layer_is_frozen_later""",
        "static_graph": "static_graph",
        "allreduce_hook": "hook_before",
        "FSDP reduces": "fsdp",
        "join()": "join_at_once",
        "Lamb is not known to update tensor by tensor": "unknown_optimizer unknown_optimizer_on_one_rank",
        "no parameter of this model": "optimizer_of_another_model",
        "complex": "complex_weight",
        "for another model": "plan_with_other_names plan_with_fewer_tensors plan_with_other_shapes "
        "plan_with_other_bytes",
        "there is no plan": "no_plan_on_the_group_of_ddp",
        "different arguments": "plans_differ",
        "without a pass through": "without_ddp",
        "torch.compile": "compiled",
        "compress_gradients was called": "compression_before",
    }
)
ENDED = by_case(
    {
        "no longer defers its updates: DDP runs with find_unused_parameters": "new_ddp_that_finds_unused",
        "no longer defers its updates: DDP got a communication hook": "hook_later",
        "no longer defers its updates: DDP got another process group": "another_process_group",
        "compress_gradients replaces the call": "compression_right_after compression_later",
    }
)
SAID = by_case(
    {
        "defers nothing": "plan_that_defers_nothing",
        "was removed": "removed_after_0_steps removed_after_1_steps removed_after_2_steps removed_after_4_steps "
        "removed_on_the_group_of_ddp",
        "16 equal buckets": "weights_are_read_in_a_thread",
    }
)
on_two_and_three_ranks = pytest.mark.parametrize("ranks", [2, 3])


def right(name, ranks, script="train_deferred.py"):
    """Returns the first rank's findings, if all ranks have DDP's results and equal bits. Only the first may speak."""
    first, *others = found = scenarios_of(script, ranks)(name)
    if "lacks" in first:
        pytest.skip(first["lacks"])
    for rank in found:
        assert all(error < rank["tolerance"] for error in rank["errors"]) and rank["replicas_equal"], rank
    assert not any(rank["warned"] or rank["said"] for rank in others), others
    return first | {"warned": [text for text in first["warned"] if "topk" not in text]}


def warns_once(first, *parts):
    assert [all(part in text for part in parts) for text in first["warned"]] == [True], first


def test_every_case_is_listed():
    listed = [*DEFERRED, *dict(LOST + GIVEN_UP + DECLINED + ENDED + SAID)]
    assert sorted(scenarios_of("train_deferred.py")("names")[0]) == sorted(listed)


@pytest.mark.parametrize("name", DEFERRED)
@on_two_and_three_ranks
def test_it_defers(name, ranks):
    first = right(name, ranks)
    assert first["deferred_steps"][-1] >= 3 and min(first["deferred_steps"]) > 0 and not first["warned"], first


@pytest.mark.parametrize(("name", "cause"), LOST)
@on_two_and_three_ranks
def test_it_loses_only_the_gain(name, cause, ranks):
    warns_once(right(name, ranks), "loses its gain", cause)


@pytest.mark.parametrize(("name", "cause"), GIVEN_UP)
@on_two_and_three_ranks
def test_all_ranks_give_up_a_lost_gain(name, cause, ranks):
    *earlier, last = right(name, ranks)["warned"]
    assert "returns to DDP's all-reduce" in last and cause in last, last
    assert ["loses its gain" in text for text in earlier] in ([], [True]), earlier


@pytest.mark.parametrize(("name", "reason"), DECLINED)
@on_two_and_three_ranks
def test_it_declines(name, reason, ranks):
    warns_once(first := right(name, ranks), "defer_updates has no effect", reason)
    assert first["deferred_steps"] == [0]


@pytest.mark.parametrize(("name", "words"), ENDED)
@on_two_and_three_ranks
def test_it_gives_way(name, words, ranks):
    warns_once(right(name, ranks), words)


@pytest.mark.parametrize(("name", "words"), SAID)
@on_two_and_three_ranks
def test_it_says_what_it_does(name, words, ranks):
    assert words in right(name, ranks)["said"][-1]


@pytest.mark.parametrize("name", ["trainer", "accelerate", "lightning", "lightning_by_hand"])
def test_it_defers_under_a_framework(name):
    first = right(name, 2, "train_deferred_frameworks.py")
    assert first["deferred_steps"][0] >= 3 and not first["warned"], first


def test_it_declines_the_default_of_trainer():
    warns_once(right("trainer_with_its_defaults", 2, "train_deferred_frameworks.py"), "find_unused_parameters")


def test_it_declines_an_old_pytorch():
    code = """import mergewise, torch
model = torch.nn.Linear(2, 2)
result = mergewise.defer_updates(model, torch.optim.SGD(model.parameters(), 0.1))
result.finish(), result.remove(), print(result.text)"""
    done = subprocess.run(
        [TORCH_PYTHON, "-c", code], env=rank_environment(), capture_output=True, text=True, timeout=300, check=False
    )
    assert done.returncode == 0 and "has no effect: it needs PyTorch 2.11 or later" in done.stdout, done.stderr


@pytest.mark.parametrize("name", ["ends_first", "interrupted", "removed_on_one_rank", "called_on_one_rank"])
def test_no_update_is_lost_if_one_rank_goes_its_own_way(name):
    assert scenarios_of("train_deferred_ends.py", seconds=90)(name)[0]["is_right"]


def test_half_a_step_cannot_be_saved_after_a_rank_has_died():
    errors = scenarios_of("train_deferred_ends.py", seconds=90)("dies")[0]["errors"]
    assert ["return to a checkpoint" in error for error in errors] == [True] * 3
