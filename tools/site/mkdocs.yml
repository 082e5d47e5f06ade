# The settings of the manual's site.  hooks.py adds the pages, and the navigation of doc/README.md.

site_name: raft_pg
site_description: High availability for PostgreSQL by Raft consensus, without an agent
site_url: !ENV [SITE_URL, '']
docs_dir: style
site_dir: ../../build/site
use_directory_urls: false
hooks: [hooks.py]
extra_css: [site.css]

# "make site" uses strict mode, in which each of these warnings is an error.
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

nav:
  - Introduction: README.md
  - Contents: doc/README.md
  - FAQ: doc/faq.md
  - Glossary: doc/glossary.md
  - Project:
      - CHANGELOG.md
      - CONTRIBUTING.md
      - Report a vulnerability: SECURITY.md
      - The code: src/README.md
      - The tests: test/README.md

# The site loads nothing from third parties.  So it uses the reader's fonts, and has no repo_url, with
# which the theme would ask GitHub for the number of stars.
theme:
  name: material
  font: false
  features: [content.code.copy, navigation.footer, search.highlight]
  palette:
    - media: '(prefers-color-scheme: light)'
      scheme: default
      toggle: {icon: material/weather-night, name: Use dark colors}
    - media: '(prefers-color-scheme: dark)'
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Use light colors}

markdown_extensions:
  - toc: {permalink: true}

plugins:
  - search:
      # Underscores and dots separate words, so that "max_groups" finds raft_pg.max_groups.  So do a few
      # short words, which would match all words that begin with them.
      separator: '[\s\-_.,:;()]+|\b(?:[Aa]n?|[Tt]he|to|of|in|is|on)\b'
      # The default would drop more of them, such as the first of "no leader".
      pipeline: [trimmer]
