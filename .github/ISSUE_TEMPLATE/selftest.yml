# SPDX-License-Identifier: Apache-2.0
name: Self-test result
description: Report what `mergewise selftest` printed on your GPUs. A pass helps as much as a failure.
title: "Self-test on "
body:
  - type: textarea
    id: block
    attributes:
      label: The block that `mergewise selftest` printed
      description: It names no host and no user. The logs of `--out` do, so read them before you attach any.
      render: text
    validations:
      required: true
  - type: dropdown
    id: installation
    attributes:
      label: How did you install Mergewise?
      options: [The notebook, A wheel, pip from the repository, A bundle, A built clone]
  - type: textarea
    id: setup
    attributes:
      label: Is anything special about this machine?
      description: For example a container, MIG, or other jobs on the same GPUs.
