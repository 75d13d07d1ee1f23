# SPDX-License-Identifier: Apache-2.0
# The README's example of `run`: the demo's model over TCP between two hosts, whose links have 1 Gbit/s.
name: bench
workloads: [{profile: ../../configs/profiles/demo.json}]
strategies: [single, ddp, mg_wfbp, optimal]
ranks: [2]
iterations: {block: 3, max: 15}
