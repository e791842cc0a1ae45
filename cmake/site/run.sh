#!/usr/bin/env bash
# Builds the documentation's site into build/site, with the API reference. It installs the tools that are missing.
# A dead link or anchor fails it, and so does a page that the navigation lacks.
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../setup.sh"
cd "$SETUP_ROOT"
mermaid_version=11.12.0  # in 11.17, the theme can't colour the arrowheads for a dark page
mermaid_sha256=7cd00157439dbd5d33e3071c15e5995d81de11258c703740347eec4d45f0f1b5

setup_packages reference site

# Some of the wheels fit only one release of Python.
mkdocs=build/mkdocs-$({ "$SETUP_PYTHON" --version && cat cmake/site/requirements.txt; } | sha256sum | cut -c 1-12)
[[ -x $mkdocs/bin/mkdocs ]] ||
  setup_run "installing MkDocs" mkdocs "$SETUP_PYTHON" -m pip install --target "$mkdocs" --no-deps -r cmake/site/requirements.txt

# The site has its own copy of Mermaid, which the theme would otherwise load from another server.
mermaid=build/mermaid-js-tiny-$mermaid_version.tgz
[[ -e $mermaid ]] || setup_run "fetching Mermaid" mermaid npm pack --pack-destination build "@mermaid-js/tiny@$mermaid_version"
sha256sum --check --status <<<"$mermaid_sha256  $mermaid" || setup_fail "$mermaid has another checksum; delete it, and try again"

cmake/reference/run.sh >/dev/null
source=build/site-source
rm -rf "$source"
"$SETUP_PYTHON" -B cmake/site/stage.py "$source"
cp -r build/reference "$source/pages/api"
mkdir "$source/pages/assets"
cp cmake/site/{icon.svg,site.css,site.js} "$source/pages/assets"
tar -xOf "$mermaid" package/dist/mermaid.tiny.js >"$source/pages/assets/mermaid.js"
tar -xOf "$mermaid" package/LICENSE >"$source/pages/assets/mermaid-license.txt"

setup_run "MkDocs" site env PYTHONPATH="$mkdocs" "$SETUP_PYTHON" -m mkdocs build --strict --config-file "$source/mkdocs.yml"
setup_say "The site is in $PWD/build/site. Its search needs a server:"
setup_note "python3 -m http.server --bind 127.0.0.1 --directory build/site"
