# SPDX-License-Identifier: Apache-2.0
# Detects: a pull request that makes YOUR MODEL's training step slower, by its layer times or its gradients.
# Both sides are profiled again before every run, with the same installed Mergewise.
# Your model replaces the workload of the config `ci`, so every run also measures the all-reduce times again.
# The job runs the pull request's code on your own machine, so use it only in a private repository.
on: pull_request
jobs:
  speed:
    runs-on: self-hosted
    env:
      # These are options of `mergewise export`, which runs in the top directory of each side.
      MODEL: --model model:build --batch 32 --input-shape 3,224,224
    steps:
      - {uses: actions/checkout@v6, with: {path: new, fetch-depth: 2}}
      # GitHub merges the pull request onto the newest commit of its target, but the event can name an older one.
      - name: Take the first parent of that merge as the base
        run: base=$(git -C new rev-parse --verify HEAD^1) && echo "BASE=$base" >> "$GITHUB_ENV"
      - {uses: actions/checkout@v6, with: {path: base, ref: "${{ env.BASE }}"}}
      - name: Copy the config ci, with your model as its workload
        run: |
          configs=$(mergewise list configs | sed -n 's|^To change one, copy \(.*\)/ID.yaml$|\1|p')
          sed 's|{profile: .*}|{file: model.yaml}|' "$configs/ci.yaml" > ci.yaml
          grep -q 'file: model.yaml' ci.yaml
      - name: Profile and run both sides
        run: |
          mergewise ab --label-base "$BASE" --label-new "$GITHUB_SHA" --html ab.html \
            --base '(cd base && mergewise export $MODEL -o ../model.yaml) && mergewise run ./ci.yaml -o {out}' \
            --new '(cd new && mergewise export $MODEL -o ../model.yaml) && mergewise run ./ci.yaml -o {out}'
      - {uses: actions/upload-artifact@v6, if: always(), with: {path: ab.html}}
