# SPDX-License-Identifier: Apache-2.0
"""Builds the models of Transformers, Diffusers and timm from their configs, with default inputs and peft's adapters.

`source` finds a config, on disk or through `hub`. Each library's module turns it into a `job.Job`. These three modules
and `packages` import neither PyTorch nor a library.
"""
