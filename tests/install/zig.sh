# shellcheck shell=bash disable=SC2154
# Part of ways.sh: builds for other systems with zig, which brings clang and the headers of macOS, FreeBSD and musl.

zig_version=0.15.2

# use_zig TARGET FOLDER: writes the compiler and the archiver into FOLDER, and sets `tools` to CMake's options for them.
use_zig() {
  local zig=$top/zig-$zig_version/ziglang/zig
  if [[ ! -x $zig ]]; then
    setup_packages zig
    step "installing zig" "$SETUP_PYTHON" -m pip install --no-compile --target "$top/zig-$zig_version" "ziglang==$zig_version"
  fi
  export ZIG_GLOBAL_CACHE_DIR=$top/zig-cache ZIG_LOCAL_CACHE_DIR=$top/zig-cache
  mkdir -p "$2"
  # Without optimisation, zig turns on a sanitizer and debug information.
  printf '#!/bin/sh\nexec "%s" c++ -target %s -fno-sanitize=undefined -g0 "$@"\n' "$zig" "$1" >"$2/c++"
  printf '#!/bin/sh\nexec "%s" ar "$@"\n' "$zig" >"$2/ar"
  printf '#!/bin/sh\nexec "%s" ranlib "$@"\n' "$zig" >"$2/ranlib"
  chmod +x "$2"/{c++,ar,ranlib}
  # zig's driver can't make precompiled headers.
  tools=("-DCMAKE_CXX_COMPILER=$2/c++" "-DCMAKE_AR=$2/ar" "-DCMAKE_RANLIB=$2/ranlib" -DQUORATE_PRECOMPILE=OFF)
  # This machine's libraries must not be found.
  tools+=("-DCMAKE_IGNORE_PREFIX_PATH=/;/usr;/usr/local")
  export PKG_CONFIG_LIBDIR=$2
}

# link_dependencies PREFIX SQLITE_PREFIX: fills the prefixes with links to this machine's dependencies, but not to its C
# library. The libraries only have to exist.
link_dependencies() {
  local machine
  machine=$(c++ -print-multiarch)
  rm -rf "$1"
  mkdir -p "$1"/{bin,include/openssl,lib/{cmake,"$machine"/cmake}} "$2"/{include,lib}
  ln -s "$(command -v protoc)" "$1/bin"
  ln -s /usr/include/{absl,asio,asio.hpp,boost,google,nlohmann,re2,utf8cpp,zconf.h,zlib.h} "$1/include"
  ln -s /usr/include/{,"$machine"/}openssl/* "$1/include/openssl"
  ln -s "/usr/lib/$machine"/lib{crypto,protobuf,re2,ssl,z}.so "$1/lib"
  ln -s /usr/include/sqlite3.h "$2/include"
  ln -s "/usr/lib/$machine/libsqlite3.so" "$2/lib"
  ln -s /usr/include/mpfr.h "/usr/include/$machine/gmp.h" "$1/include"
  ln -s "/usr/lib/$machine/libmpfr.so" "$1/lib"
  # Abseil's package finds its prefix from where it lies. Its version file would refuse 32 bits.
  ln -s "/usr/lib/$machine"/libabsl_* "$1/lib/$machine"
  cp -r "/usr/lib/$machine/cmake/absl" "$1/lib/$machine/cmake"
  mkdir "$1/lib/cmake/absl"
  echo "include($1/lib/$machine/cmake/absl/abslConfig.cmake)" >"$1/lib/cmake/absl/abslConfig.cmake"
}

# compile_for SYSTEM: configures quorate as a user of that system would, and compiles it.
compile_for() {
  local folder=$top/compiled-$1 options
  local prefix=$folder/prefix sqlite=$folder/prefix
  case $1 in
    macos)
      use_zig aarch64-macos.13.0 "$folder/tools"
      # The prefix has Homebrew's layout, and only quorate's own search leads to it.
      sqlite=$prefix/opt/sqlite
      options=(-DCMAKE_SYSTEM_NAME=Darwin -DCMAKE_SYSTEM_PROCESSOR=arm64 -DCMAKE_SYSTEM_VERSION=22
        -DCMAKE_INSTALL_NAME_TOOL=false)
      ;;
    freebsd)
      use_zig x86_64-freebsd.14.0 "$folder/tools"
      options=(-DCMAKE_SYSTEM_NAME=FreeBSD -DCMAKE_SYSTEM_PROCESSOR=amd64 "-DCMAKE_PREFIX_PATH=$prefix")
      ;;
    i386)
      use_zig x86-linux-gnu.2.36 "$folder/tools"
      options=(-DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=i686 "-DCMAKE_PREFIX_PATH=$prefix"
        -DQUORATE_{GRPC,CLUSTER,BUILD_TESTS,BUILD_EXAMPLES,BUILD_BENCH}"=OFF")
      ;;
  esac
  [[ -d $folder/build ]] || link_dependencies "$prefix" "$sqlite"
  # -c makes CMake identify the compiler without linking.
  HOMEBREW_PREFIX=$prefix step "configuring for $1" cmake -S "$root" -B "$folder/build" "${common[@]}" "${tools[@]}" \
    "${options[@]}" -DCMAKE_BUILD_TYPE=None -DQUORATE_WERROR=ON -DQUORATE_STRICT_DEPENDENCIES=ON -DQUORATE_SQLITE=ON \
    -DCMAKE_CXX_COMPILER_ID_FLAGS_ALWAYS=-c -DCMAKE_TRY_COMPILE_TARGET_TYPE=STATIC_LIBRARY -DCMAKE_OPTIMIZE_DEPENDENCIES=ON
  if [[ $1 == macos ]] && grep -E -- '-fuse-ld|-Wl,--|ORIGIN' "$folder/build/build.ninja"; then
    fail "the build for macOS has flags of the GNU linker"
  fi
  step "compiling for $1" cmake --build "$folder/build" --target quorate_{member,multiraft,testing,sqlite} all -- -k 0
}

# Debian's Abseil needs glibc and libstdc++, so the application vendors Debian's sources of it.
use_musl() {
  local sources=$top/abseil
  local apt=(apt-get -o "Dir::State=$sources/apt" -o "Dir::Cache=$sources/apt" -o Dir::State::status=/dev/null
    -o "Dir::Etc::SourceList=$sources/sources.list" -o Dir::Etc::SourceParts=/dev/null)
  if [[ ! -e $sources/CMakeLists.txt ]]; then
    mkdir -p "$sources/apt/lists/partial"
    # shellcheck disable=SC2016  # apt expands these
    apt-get indextargets --format 'deb-src $(REPO_URI) $(RELEASE) main' 'Label: Debian' | sort -u >"$sources/sources.list"
    step "reading the list of source packages" "${apt[@]}" update
    step "downloading Abseil" env -C "$sources" "${apt[@]}" source --download-only abseil
    tar -C "$sources" --strip-components=1 -xf "$sources"/abseil_*.orig.tar.*z
  fi
  use_zig "$(uname -m)-linux-musl" "$work/tools"
  cat >"$work/vendor.cmake" <<EOF
set(CMAKE_CXX_STANDARD 20)
add_subdirectory($sources abseil EXCLUDE_FROM_ALL SYSTEM)
target_compile_definitions(absl_malloc_internal PRIVATE _LARGEFILE64_SOURCE) # Debian 12's Abseil uses off64_t
EOF
  common+=("${tools[@]}" "-DCMAKE_PROJECT_outside_INCLUDE=$work/vendor.cmake" -DQUORATE_{GRPC,TCP}"=OFF"
    -DQUORATE_UTFCPP_HEADERS=/usr/include/utf8cpp "-DQUORATE_URL=file://$root" "-DFETCHCONTENT_SOURCE_DIR_QUORATE=$root")
}
