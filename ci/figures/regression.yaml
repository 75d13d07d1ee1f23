# SPDX-License-Identifier: Apache-2.0
# The README's example of `compare` runs this on two hosts, before and after their links get slower.
name: regression
workloads: [{profile: ../../configs/profiles/demo.json}]
strategies: [ddp]
ranks: [2]
iterations: {block: 2, max: 10}
