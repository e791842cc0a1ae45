# The site's settings. stage.py adds the navigation and the folders, so build it with run.sh.
site_name: quorate
site_description: An embedded consensus library for C++20, and a Kafka broker built on it
# Keeps each page's path as the headers and messages cite it, and lets a browser open the files.
use_directory_urls: false

theme:
  name: material
  font: false  # they would come from another server
  logo: assets/icon.svg
  favicon: assets/icon.svg
  features:
    - content.code.copy
    - navigation.footer
    - navigation.sections
    - navigation.tabs
    - search.highlight
    - toc.follow
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Switch to light mode}

extra_css: [assets/site.css]
extra_javascript: [assets/site.js]

plugins:
  - search:
      # Splits QuorumMember::Write and quorum.disk_reserve_bytes in two, but keeps keys such as log.dirs whole.
      separator: '[\s\-,:;!=\[\]()<>{}"`/]+|\.(?![a-z0-9]+\b)'

markdown_extensions:
  - attr_list
  - tables
  - toc: {permalink: true, toc_depth: 3}
  - pymdownx.highlight
  - pymdownx.superfences:
      preserve_tabs: true
      custom_fences:
        - {name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format ""}

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
