# The docs as a site: `cargo xtask docs`. The navigation comes from the index, docs/README.md.
site_name: Gofka
site_dir: target/site
use_directory_urls: false
strict: true
hooks:
  - xtask/site/hooks.py
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
theme:
  name: material
  font: false # The site loads nothing from other hosts.
  features:
    - content.code.copy
    - navigation.footer
    - navigation.tabs
    - search.highlight
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
plugins:
  - search:
      separator: '[\s\-,:;=()`"/]+|\.(?!\w)' # The name of a setting is one word.
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - pymdownx.tasklist
  - sane_lists
  - toc:
      permalink: true
      # GitHub's anchors, so that a link that works here also works in the repository.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
