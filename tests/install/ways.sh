#!/usr/bin/env bash
# Tests the ways in which people get quorate, and the systems on which they build it.
#
#   tests/install/ways.sh WAY[+WAY...] [quorum|member|service|cluster|node]      for example: fetchcontent+conda+shared node
#
# These ways build and run an application outside the checkout, and check that quorate adds no compiler flags to it. The
# second argument is the library that it links; with `service`, the application is durable_counter, and with
# `cluster` it is partitioned_workers.
#
#   installed      from `cmake --install` (the default)
#   fetchcontent   from the checkout's last commit, by a git URL
#   conan          from cmake/packaging/conanfile.py
#   shared         with BUILD_SHARED_LIBS=ON
#   posix          with QUORATE_POSIX_FALLBACKS=ON
#   conda          with conda-forge's compiler and libraries; needs micromamba
#   aarch64        cross-compiled with only Abseil, under qemu-user; also runs the tests of base, raft, storage and
#                  quorum, and opens the application's data on this machine
#   musl           with zig's compiler, musl and libc++, and a vendored Abseil; only `quorum`
#
# These ways compile the consensus layer for another system with zig, against this machine's headers of the
# dependencies. They link and run nothing:
#
#   macos, freebsd, i386   macOS on arm64, FreeBSD on x86-64, and Linux on 32 bits
#
# These ways stand alone too. They make a bare system, and need root:
#
#   debian12, debian13   the election benchmark, the three-node cluster and tests/run.sh, from the last commit;
#                        debian13 also runs tests/run.sh --full
#   unprivileged         the first two as a user without root, with conda-forge's packages; needs micromamba
#   workflow             the steps of GitHub's workflow up to the quick check, on a root that is an overlay;
#                        QUORATE_WAYS_TESTS may select from that check by a regular expression
#   packages             the Debian packages, with lintian, durable_counter and the systemd unit
#
# Applications are unoptimised: `quorum` takes about 1 CPU minute and `node` about 5. Set QUORATE_WAYS_DIR to a
# directory to keep the builds between runs.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=/dev/null
source "$root/cmake/setup.sh"
ways=${1:-} linked=${2:-quorum}
fail() {
  echo "error: $*" >&2
  exit 1
}
has() { [[ +$ways+ == *+$1+* ]]; }
way='(installed|fetchcontent|conan|shared|posix|conda|aarch64|musl)'
system='(macos|freebsd|i386|debian12|debian13|unprivileged|workflow|packages)'
[[ $ways =~ ^($way(\+$way)*|$system)$ && $linked =~ ^(quorum|member|service|cluster|node)$ ]] ||
  fail "usage: $0 WAY[+WAY...] [quorum|member|service|cluster|node]; WAY is $way, or alone $system"
if has conan && [[ ! $ways =~ ^(conan|conan\+shared|shared\+conan)$ ]]; then fail "conan combines only with shared"; fi
if has aarch64 && [[ $linked != quorum || ! $ways =~ ^(aarch64|aarch64\+posix|posix\+aarch64)$ ]]; then
  fail "aarch64 supports only the quorum library, and combines only with posix"
fi
if has musl && [[ $linked != quorum || $ways != musl ]]; then fail "musl supports only the quorum library, alone"; fi
if has installed && has fetchcontent; then fail "installed and fetchcontent exclude each other"; fi

top=${QUORATE_WAYS_DIR:-$(mktemp -d)}
[[ -n ${QUORATE_WAYS_DIR:-} ]] || trap 'rm -rf --one-file-system "$top"' EXIT
work=$top/$ways-$linked
mkdir -p "$work/application"
export CMAKE_BUILD_PARALLEL_LEVEL=${CMAKE_BUILD_PARALLEL_LEVEL:-2}
common=(-G Ninja --no-warn-unused-cli)
run=()
own=() # options for quorate's build, but not the application's
step() {
  echo "$1"
  shift
  "$@" >"$work/step.log" 2>&1 || { tail -n 60 "$work/step.log" && fail "$*"; }
}

# shellcheck source=/dev/null
source "$root/tests/install/zig.sh"

if [[ $ways =~ ^$system$ ]]; then
  # shellcheck source=/dev/null
  source "$root/tests/install/systems.sh"
  case $ways in
    macos | freebsd | i386)
      setup_packages build
      compile_for "$ways"
      ;;
    debian12) check_debian bookworm ;;
    debian13) check_debian trixie ;;
    unprivileged) check_unprivileged ;;
    workflow) check_workflow ;;
    packages)
      setup_packages bare
      "$root/cmake/packaging/build_packages.sh" "$work/packages"
      "$root/tests/install/inspect_packages.sh" "$work/packages"
      step "trying the packages on a bare system" "$root/tests/install/bare_debian.sh" "$work/packages"
      ;;
  esac
  echo "$ways: passed"
  exit
fi

setup_packages build git
tcp=True grpc=True
[[ $linked != quorum ]] || tcp=False
[[ $linked == service || $linked == node ]] || grpc=False

use_conda() {
  local prefix=$top/conda
  [[ -d $prefix ]] || step "creating a conda environment" micromamba create -y -p "$prefix" -c conda-forge \
    --override-channels gxx_linux-64 pkg-config libabseil libprotobuf libgrpc isa-l zlib snappy lz4-c zstd re2 openssl asio nlohmann_json libboost-headers jansson \
    utfcpp libcurl
  common+=(-DQUORATE_CJOSE=OFF) # conda-forge has no cjose
  # The conda environment isn't activated, so the linker and the loader need these flags to find conda's libraries.
  export LDFLAGS="-Wl,-rpath,$prefix/lib -Wl,-rpath-link,$prefix/lib"
  common+=("-DCMAKE_CXX_COMPILER=$prefix/bin/x86_64-conda-linux-gnu-g++" "-DCMAKE_PREFIX_PATH=$prefix;$work/prefix"
    "-DPKG_CONFIG_EXECUTABLE=$prefix/bin/pkg-config" -DCMAKE_IGNORE_PREFIX_PATH=/usr -DCMAKE_CXX_SCAN_FOR_MODULES=OFF)
}

# Unpacks Debian's arm64 libraries into a private directory. This avoids adding arm64 to the machine's dpkg
# architectures.
use_aarch64() {
  local sysroot=$top/arm64 deb
  local apt=(apt-get -o "Dir::State=$sysroot/apt" -o "Dir::Cache=$sysroot/apt" -o Dir::State::status=/dev/null
    -o APT::Architecture=arm64 -o APT::Architectures=arm64)
  setup_packages arm64
  if [[ ! -d $sysroot/usr ]]; then
    mkdir -p "$sysroot/apt/lists/partial"
    step "reading the list of arm64 packages" "${apt[@]}" update
    step "downloading" env -C "$sysroot" "${apt[@]}" download libabsl-dev '^libabsl[0-9]'
    for deb in "$sysroot"/*.deb; do dpkg-deb -x "$deb" "$sysroot"; done
  fi
  export PKG_CONFIG_LIBDIR=$sysroot/usr/lib/aarch64-linux-gnu/pkgconfig PKG_CONFIG_SYSROOT_DIR=$sysroot
  common+=(-DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64 -DCMAKE_CXX_COMPILER=aarch64-linux-gnu-g++
    -DQUORATE_UTFCPP_HEADERS=/usr/include/utf8cpp "-DCMAKE_PREFIX_PATH=$sysroot/usr;$work/prefix")
  run=(qemu-aarch64 -L /usr/aarch64-linux-gnu -E "LD_LIBRARY_PATH=$sysroot/usr/lib/aarch64-linux-gnu")
  # Unoptimised tests would take an hour in the emulator.
  own=(-DCMAKE_CXX_FLAGS=-Og -DQUORATE_BUILD_TESTS=ON -DQUORATE_ISAL=OFF
    "-DCMAKE_CROSSCOMPILING_EMULATOR=$(IFS=';' && echo "${run[*]}")")
}

install_quorate() {
  step "configuring quorate" cmake -S "$root" -B "$work/quorate" "${common[@]}" -DCMAKE_BUILD_TYPE=None \
    -DQUORATE_GRPC=$grpc -DQUORATE_TCP=$tcp -DQUORATE_BUILD_TESTS=OFF -DQUORATE_BUILD_PROGRAM=OFF -DQUORATE_BUILD_EXAMPLES=OFF \
    -DQUORATE_BUILD_BENCH=OFF -DCMAKE_INSTALL_LIBDIR=lib -DCMAKE_INSTALL_RPATH_USE_LINK_PATH=ON "${own[@]}"
  step "building quorate" cmake --build "$work/quorate" --target lib/all -- -k 0
  step "installing quorate" cmake --install "$work/quorate" --prefix "$work/prefix"
}

create_conan_package() {
  export CONAN_HOME=$work/conan
  local version settings=(-s compiler.cppstd=20 -s build_type=Debug -c tools.cmake.cmaketoolchain:generator=Ninja
    -c tools.cmake.cmaketoolchain:user_presets= -o "quorate/*:grpc=$grpc"
    -o "quorate/*:shared=$(has shared && echo True || echo False)" --no-remote)
  if ! command -v conan >/dev/null; then
    setup_packages conan
    step "installing Conan" "$SETUP_PYTHON" -m pip install --target "$top/conan-program" 'conan>=2,<3'
    export PATH=$top/conan-program/bin:$PATH PYTHONPATH=$top/conan-program
  fi
  step "detecting a Conan profile" conan profile detect --force
  step "creating the Conan package" conan create "$root/cmake/packaging" "${settings[@]}" \
    -c 'tools.build:cxxflags=["-g0"]'
  version=$(sed -n 's/.*QUORATE_VERSION_STRING "\(.*\)"/\1/p' "$root/include/quorate/version.h")
  # Conan leaves CMakeUserPresets.json in a working directory that has a CMakeLists.txt.
  step "installing the Conan package" env -C "$work" conan install "--requires=quorate/$version" "${settings[@]}" \
    -g CMakeToolchain -of "$work/generated"
  common+=("-DCMAKE_TOOLCHAIN_FILE=$work/generated/conan_toolchain.cmake")
}

common+=("-DCMAKE_PREFIX_PATH=$work/prefix")
if [[ $linked == member ]]; then common+=(-DQUORATE_CLUSTER=OFF); fi
if has shared; then common+=(-DBUILD_SHARED_LIBS=ON); fi
if has posix; then common+=(-DQUORATE_POSIX_FALLBACKS=ON); fi
if has conda; then use_conda; fi
if has aarch64; then use_aarch64; fi
if has fetchcontent; then
  common+=("-DQUORATE_URL=file://$root" "-DQUORATE_COMMIT=$(git -C "$root" rev-parse HEAD)")
elif has musl; then
  use_musl
elif has conan; then
  create_conan_package
else
  install_quorate
fi

main=$root/tests/install/$linked/main.cc arguments=()
if [[ $linked == service ]]; then
  main=$root/examples/durable_counter/durable_counter.cc
  arguments=(data "$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')")
elif [[ $linked == member ]]; then
  arguments=(data)
elif [[ $linked == cluster ]]; then
  main=$root/examples/partitioned_workers/partitioned_workers.cc arguments=(--help)
fi
cp -u "$root/tests/install/outside/CMakeLists.txt" "$work/application"
cp -u "$main" "$work/application/main.cc"
step "configuring the application" cmake -S "$work/application" -B "$work/build" "${common[@]}" "-DLINKED=$linked"
step "building the application" cmake --build "$work/build" -- -k 0
if grep -E '"command".* -(O|g|W|DNDEBUG|fPIC|fno-)' "$work/build/compile_commands.json"; then
  fail "quorate added flags to the application's compile command"
fi
if find "$work/build" -name 'libquorate_testing*' | grep .; then fail "libquorate_testing was built needlessly"; fi
needed=$(readelf -d "$work/build/outside")
if has shared && [[ $needed != *libquorate_$linked.so* ]]; then fail "the application doesn't use shared libraries"; fi
if has musl && [[ $needed == *NEEDED* ]]; then fail "the application uses libraries of this machine"; fi
rm -rf "$work/data"
step "running the application" env -C "$work" "${run[@]}" "$work/build/outside" "${arguments[@]}"
cat "$work/step.log"

if has aarch64; then
  step "building the tests" cmake --build "$work/quorate" --target test_raft test_quorum
  # qemu-user lacks seccomp and asynchronous I/O, so their cases must be allowed to skip.
  QUORATE_NO_SKIPS='' python3 -B "$root/tests/run_ctest.py" --test-dir "$work/quorate" -R '^(base|raft|storage|quorum)$' \
    -j "$CMAKE_BUILD_PARALLEL_LEVEL"
  unset PKG_CONFIG_LIBDIR PKG_CONFIG_SYSROOT_DIR
  QUORATE_WAYS_DIR=$top "$root/tests/install/ways.sh" installed
  step "opening the data on $(uname -m)" "$top/installed-quorum/build/outside" "$work/data" "hello stranger"
fi
echo "$ways: the application runs on quorate::$linked, with its own flags unchanged"
