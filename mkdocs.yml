# SPDX-License-Identifier: Apache-2.0
# `.venv/bin/mkdocs build --strict` writes the manual to build/site, and `mkdocs serve` shows it. ci/setup.sh --tests
# installs MkDocs. ci/site_pages.py adds the README as the home page, the Python API, the keys of the output files, and
# the help of every command. That help comes from the binary, so run ci/build.sh first.
site_name: Mergewise
site_description: A benchmark suite for gradient bucketing and compression in data-parallel training
site_dir: build/site
use_directory_urls: false  # The pages then also open from a directory. Only the search needs a server.
hooks: [ci/site_pages.py]
watch: [README.md, python]

theme:
  name: readthedocs
  highlightjs: false  # The theme would load it from another site.
  navigation_depth: 2
extra_css: [site.css]

markdown_extensions:
  - toc: {permalink: true, toc_depth: 3}
  - pymdownx.superfences

plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [python]
          options:
            allow_inspection: false  # The sources are parsed and never imported, so PyTorch is not needed.
            preload_modules: [mergewise_torch]
            docstring_options: {warn_missing_types: false}
            filters: ["!^_"]
            members_order: source
            separate_signature: true
            show_root_heading: true
            show_signature_annotations: true
            show_source: false

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

not_in_nav: /files/

nav:
  - index.md
  - Guide:
      - tutorial.md
      - running.md
      - scaling.md
      - papers.md
      - clusters.md
      - report.md
      - nsight.md
      - tracking.md
  - When needed:
      - install.md
      - models.md
      - experiments.md
      - google-benchmark.md
      - troubleshooting.md
  - Extra tools:
      - advice.md
      - diagnose.md
      - pytorch.md
      - pytorch-limits.md
      - sharding.md
  - Background:
      - methodology.md
      - strategies.md
      - compressors.md
      - performance-model.md
      - results.md
      - validation.md
  - Reference:
      - reference/commands.md
      - reference/config.md
      - reference/options.md
      - reference/formats.md
      - reference/environment.md
      - reference/clusters.md
      - reference/tracking.md
      - reference/published-data.md
      - reference/python.md
      - reference/glossary.md
