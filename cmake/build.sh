# shellcheck shell=bash
# Part of setup.sh: chooses the build tree, configures it, and builds.

SETUP_CONFIGURATION='' # the preset that configures the tree, if it isn't the one that names it
SETUP_RELEASE_PROGRAM=$SETUP_ROOT/build/release/bin/quorate

# ---- Which tree ------------------------------------------------------------------------------------------------------

# setup_prefer_quick PROGRAM…: chooses build/quick, unless the user names a preset or build/release has one of these.
setup_prefer_quick() {
  local program
  [[ -z ${QUORATE_PRESET:-} ]] || return 0
  for program in "$@"; do
    [[ ! -x $SETUP_BUILD/$program || -L $SETUP_BUILD/$program ]] || return 0
  done
  SETUP_PRESET=quick SETUP_BUILD=$SETUP_ROOT/build/quick
}

setup_is_quick() { [[ $SETUP_PRESET == quick || $SETUP_PRESET == election ]]; }

# Lets the quick tree do without gRPC until a script needs it. That script reuses what was compiled.
setup_without_grpc() { grep -qs '^--preset quick' "$SETUP_BUILD/setup-options" || SETUP_CONFIGURATION=election; }

setup_note_if_quick() {
  setup_is_quick || return 0
  setup_note "This build is only for trying: it isn't optimised, and can't be installed."
  setup_note "For the code that users get: QUORATE_PRESET=release $0"
}

# The manual's commands find the program in build/release, whichever tree has built it.
setup_link_program() {
  [[ -x $SETUP_ROOT/build/quick/bin/quorate && ! -e $SETUP_RELEASE_PROGRAM ]] || return 0
  mkdir -p "${SETUP_RELEASE_PROGRAM%/*}"
  ln -sf ../../quick/bin/quorate "$SETUP_RELEASE_PROGRAM"
}

# ---- Configuring -----------------------------------------------------------------------------------------------------

# clang takes the newest of gcc's standard libraries, which may be too new for it.
setup_clang_works() {
  setup_has_program clang++ 14 && clang++ -std=c++20 -fsyntax-only -x c++ - <<<$'#include <chrono>\n#include <future>'
} &>/dev/null

# Locks the build until descriptor 9 is closed, and brings its configuration up to date.
setup_open_build() {
  local tool
  for tool in cmake ninja; do
    command -v "$tool" >/dev/null || setup_fail "'$tool' is needed to build, and isn't in the PATH."
  done
  mkdir -p "$SETUP_LOGS"
  cd "$SETUP_ROOT" || exit 1
  # One build at a time in this tree: two ninjas in one directory spoil each other's work.
  exec 9>"$SETUP_ROOT/build/.lock"
  if ! flock -n 9; then
    setup_note "Another build runs in $SETUP_ROOT/build; waiting for it."
    flock 9
  fi
  # Only another configuration finds what was installed since the last one, whichever script or person installed it.
  local options=(--preset "${SETUP_CONFIGURATION:-$SETUP_PRESET}") stamp=$SETUP_BUILD/setup-options compiler=()
  [[ -z ${QUORATE_WERROR:-} ]] || options+=("-DQUORATE_WERROR=$QUORATE_WERROR")
  if [[ -x $SETUP_CONDA/bin/g++ ]]; then
    options+=("-DCMAKE_IGNORE_PREFIX_PATH=/;/usr;/usr/local" -DCMAKE_INSTALL_RPATH_USE_LINK_PATH=ON)
  fi
  if [[ ! -e $SETUP_BUILD/build.ninja || ! -e $stamp || $(<"$stamp") != "${options[*]}" || CMakePresets.json -nt $stamp ||
    /var/lib/dpkg/status -nt $stamp || $SETUP_CONDA/conda-meta -nt $stamp ]]; then
    setup_say "Configuring ($SETUP_PRESET)"
    # CMake remembers the compiler and the libraries that it has found, and conda may have replaced them since.
    if [[ -x $SETUP_CONDA/bin/g++ ]] || grep -qsF "$SETUP_CONDA" "$SETUP_BUILD/CMakeCache.txt"; then
      rm -f "$SETUP_BUILD/CMakeCache.txt"
    fi
    # Without optimisation, clang is the faster compiler. A tree keeps the one that it began with.
    if setup_is_quick && [[ -z ${CXX:-} && ! -e $SETUP_BUILD/CMakeCache.txt ]] && setup_clang_works; then
      compiler=(-DCMAKE_CXX_COMPILER=clang++)
    fi
    rm -f "$stamp" # a failed configuration leaves its options in the cache
    setup_run "cmake" configure cmake "${options[@]}" -B "$SETUP_BUILD" "${compiler[@]}"
    echo "${options[*]}" >"$stamp"
  fi
  setup_run "cmake" reconfigure ninja -C "$SETUP_BUILD" build.ninja
}

# Brings the configuration up to date, and builds nothing.
setup_configure() {
  setup_open_build
  exec 9>&-
}

# ---- Building --------------------------------------------------------------------------------------------------------

# Prints the steps that the targets still need. A dry run of build.ninja itself would end at CMake's check of its globs.
setup_pending_commands() {
  echo 'include build.ninja' >"$SETUP_BUILD/dry-run.ninja"
  ninja -C "$SETUP_BUILD" -f dry-run.ninja -n "$@"
}

# setup_build [TARGET…]: configures when needed and builds; quick and quiet when all is up to date.
setup_build() {
  local pending jobs=${QUORATE_JOBS:-$(nproc 2>/dev/null || echo 2)}
  (($# > 0)) || set -- all
  setup_open_build
  # ninja could take the link for its own, current output.
  [[ $SETUP_PRESET != release || ! -L $SETUP_RELEASE_PROGRAM ]] || rm "$SETUP_RELEASE_PROGRAM"
  if pending=$(setup_pending_commands "$@" 2>&1) && [[ $pending == *"no work to do"* ]]; then
    setup_say "Up to date: nothing to build."
  else
    setup_say "Building ($SETUP_PRESET, $jobs at a time) in $SETUP_BUILD"
    setup_show "the build" cmake --build "$SETUP_BUILD" --parallel "$jobs" --target "$@"
    setup_note "Built in $REPLY."
  fi
  setup_link_program
  exec 9>&-
}
