# shellcheck shell=bash
# Part of setup.sh: finds out what a machine lacks of packages.txt, and installs it with apt or else with conda.

SETUP_CONDA=$SETUP_ROOT/build/conda

# ---- What is present -------------------------------------------------------------------------------------------------

setup_is_at_least() { [[ $2 == - ]] || printf '%s\n' "$2" "$1" | sort -C -V; }

setup_has_program() {
  command -v "$1" || return 1
  [[ $2 == - ]] || { [[ $("$1" --version) =~ [0-9]+(\.[0-9]+)+ ]] && setup_is_at_least "${BASH_REMATCH[0]}" "$2"; }
}

# Whether the preprocessor finds a condition true, with the flags and prefixes that CMake would use.
setup_compiler_confirms() {
  local words prefixes prefix
  read -ra words <<<"${CXX:-c++} ${CXXFLAGS:-}"
  IFS=: read -ra prefixes <<<"${CMAKE_PREFIX_PATH:-}"
  for prefix in "${prefixes[@]}"; do words+=(-isystem "$prefix/include"); done
  "${words[@]}" -x c++ -E - <<<"#if !($1)"$'\n#error\n#endif'
}

setup_has_compiler() { setup_compiler_confirms "__GNUC__ >= $2 || __clang_major__ >= 14"; }
setup_has_header() { setup_compiler_confirms "__has_include(<${1//|/>) || __has_include(<}>)"; }
setup_has_module() { "$SETUP_PYTHON" -c "import $1"; }
setup_has_runtime() { compgen -G "$(clang++ --print-resource-dir)/lib/*/libclang_rt.$1*.a"; }
setup_has_llvm_header() { [[ -e $(dirname "$(realpath "$(command -v clang-tidy)")")/../include/$1 ]]; }

# Prints the rows of packages.txt that belong to one of the given sets.
setup_rows() {
  local IFS='|'
  grep -E "^([a-z0-9]+,)*($*)[, ]" "$SETUP_ROOT/cmake/packages.txt"
}

# Prints the rows of the given sets that this machine doesn't satisfy.
setup_missing_rows() {
  local sets test least rest
  while read -r sets test least rest; do
    "setup_has_${test%%:*}" "${test#*:}" "$least" &>/dev/null </dev/null || echo "$sets $test $least $rest"
  done < <(setup_rows "$@")
}

setup_is_optional() { [[ $1 == *,optional && -z ${QUORATE_NO_SKIPS:-} ]]; }

# Sets REPLY to the apt names of those ROWS that aren't optional.
setup_required_names() {
  local sets apt names=()
  while read -r sets _ _ apt _; do
    [[ -z $sets ]] || setup_is_optional "$sets" || names+=("$apt")
  done <<<"$1"
  REPLY=${names[*]}
}

# ---- apt -------------------------------------------------------------------------------------------------------------

# Installs ROWS. If apt can't provide them, it installs nothing, says why in SETUP_OBSTACLE, and fails.
setup_install_with_apt() {
  local apt=(env DEBIAN_FRONTEND=noninteractive apt-get -q -o DPkg::Lock::Timeout=300 -o Dpkg::Use-Pty=0)
  local sets least package offered packages=()
  SETUP_OBSTACLE="This system has no apt."
  command -v apt-get >/dev/null || return 1
  if ((EUID != 0)); then
    SETUP_OBSTACLE="apt needs root or sudo."
    command -v sudo >/dev/null || return 1
    setup_note "Root is needed to install packages with apt; sudo may ask for your password."
    sudo true || return 1
    apt=(sudo "${apt[@]}")
  fi
  # One broken source fails the update, although the others may have everything.
  (setup_show "apt-get update" "${apt[@]}" update) || true
  while read -r sets _ least package _; do
    offered=$(LC_ALL=C apt-cache policy "$package" | sed -n '3s/^ *Candidate: \([0-9]*:\)\?\([0-9]\)/\2/p')
    if [[ -n $offered ]] && setup_is_at_least "$offered" "$least"; then
      packages+=("$package")
    elif ! setup_is_optional "$sets"; then
      SETUP_OBSTACLE="apt has no $package${offered:+ $least, only $offered}."
      return 1
    fi
  done <<<"$1"
  setup_say "Installing ${#packages[@]} packages with apt: ${packages[*]}"
  setup_show "apt-get install" "${apt[@]}" install -y --no-install-recommends "${packages[@]}"
  setup_note "Installed in $REPLY."
  SETUP_OBSTACLE="apt has installed them, but PATH or CXX lead to other versions."
}

# ---- conda -----------------------------------------------------------------------------------------------------------

# Makes later commands use the environment in SETUP_CONDA, if there is one.
setup_choose_tools() {
  if [[ -d $SETUP_CONDA/bin && $PATH != "$SETUP_CONDA/bin:"* ]]; then PATH=$SETUP_CONDA/bin:$PATH; fi
  if [[ -x $SETUP_CONDA/bin/g++ ]]; then
    export CXX=$SETUP_CONDA/bin/g++ CMAKE_PREFIX_PATH=$SETUP_CONDA
    export PKG_CONFIG_LIBDIR=$SETUP_CONDA/lib/pkgconfig:$SETUP_CONDA/share/pkgconfig
  fi
  # apt installs modules only for the system's Python, which may not be the first in the PATH.
  for SETUP_PYTHON in "$SETUP_CONDA/bin/python3" /usr/bin/python3 python3; do
    [[ ! -x $SETUP_PYTHON ]] || break
  done
  hash -r
}

# Prints the path of micromamba, mamba or conda. A shell that was set up for them may know them only by a variable.
setup_find_conda() {
  local program
  for program in micromamba mamba "${MAMBA_EXE:-}" conda "${CONDA_EXE:-}"; do
    type -P "$program" && return
  done
  return 1
}

# Installs the given sets whole, because C++ libraries fit only the compiler and the Abseil that they were built with.
setup_install_with_conda() {
  local program verb=create names packages
  program=$(setup_find_conda) || return 1
  mapfile -t packages < <(setup_rows "$@" | while read -r _ _ _ _ names; do
    [[ $names == - ]] || echo "${names//+/$'\n'}"
  done | sort -u)
  [[ ! -d $SETUP_CONDA/conda-meta ]] || verb=install
  setup_say "Installing ${#packages[@]} packages from conda-forge into $SETUP_CONDA: ${packages[*]}"
  setup_note "$SETUP_OBSTACLE"
  # Without a writable home, the downloads need another place.
  local variables=()
  [[ -w ${HOME:-} ]] || variables=("HOME=$SETUP_ROOT/build")
  setup_show "${program##*/}" env "${variables[@]}" \
    "$program" "$verb" -y -p "$SETUP_CONDA" --override-channels -c conda-forge "${packages[@]}"
  setup_note "Installed in $REPLY."
}

# ---- Both ------------------------------------------------------------------------------------------------------------

# setup_try_packages SET…: installs what the sets lack. If something stays missing, it names that in REPLY, and fails.
setup_try_packages() {
  local missing
  SETUP_OBSTACLE="QUORATE_SKIP_SETUP is set."
  missing=$(setup_missing_rows "$@")
  setup_required_names "$missing"
  [[ -n $REPLY ]] || return 0
  [[ -z ${QUORATE_SKIP_SETUP:-} ]] || return 1

  if [[ -x $SETUP_CONDA/bin/g++ && $missing == *" header:"* ]]; then
    SETUP_OBSTACLE="apt's libraries don't fit the compiler in $SETUP_CONDA; delete that folder to use them."
  elif setup_install_with_apt "$missing"; then
    setup_choose_tools
    missing=$(setup_missing_rows "$@")
  fi
  setup_required_names "$(grep -v ' -$' <<<"$missing" || true)"
  if [[ -n $REPLY ]] && setup_install_with_conda "$@"; then
    setup_choose_tools
    missing=$(setup_missing_rows "$@")
  fi
  setup_required_names "$missing"
  [[ -z $REPLY ]]
}

# setup_packages SET…: the same, but ends the script if something stays missing.
setup_packages() {
  [[ -z ${QUORATE_SKIP_SETUP:-} ]] || return 0
  [[ $SETUP_PRESET != quick || -n ${CXX:-} ]] || set -- "$@" quick
  setup_try_packages "$@" && return
  local way="Or put micromamba, mamba or conda into the PATH: this script then installs into $SETUP_CONDA, without root."
  if setup_find_conda >/dev/null; then way="conda-forge doesn't provide them."; fi
  setup_fail "these packages (by Debian's names) are missing or too old: $REPLY" "$SETUP_OBSTACLE" \
    "Install them or their counterparts; docs/manual/install.md has the versions." "$way"
}

setup_choose_tools
