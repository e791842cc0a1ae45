#!/usr/bin/env bash
# Runs a linker command, and replaces the shared libraries of gRPC, Protocol Buffers and Abseil with static archives:
#
#   link_static.sh LIST c++ … -o quorate … /usr/lib/…/libgrpc.so.29 …
#
# Otherwise a short quorate command would spend three quarters of its run time loading these 50 shared libraries. The
# script replaces all of them or none, because a program with two copies of Protocol Buffers doesn't start. If an
# archive is missing, the linker command runs unchanged. OpenSSL and the other libraries stay shared, so that their
# updates apply without a rebuild.
#
# The file LIST gets the paths of the archives that were linked, for the package's licence notices.
set -euo pipefail
list=$1
shift
: >"$list"
command=() archives=()
for word in "$@"; do
  library=$word
  [[ $word == -lre2 ]] && library=$(c++ -print-file-name=libre2.so)
  case ${library##*/} in
    libgrpc*.so* | libgpr.so* | libupb.so* | libaddress_sorting.so* | libcares.so* | libre2.so* | libprotobuf.so* | libabsl_*.so*)
      archive=${library%%.so*}.a
      [[ -e $archive ]] || exec "$@"
      command+=("$archive")
      archives+=("$archive")
      ;;
    *) command+=("$word") ;;
  esac
done
# Unlike shared libraries, static archives must be listed in dependency order, and the command may not have that order.
# --start-group makes the linker search the archives repeatedly, so that any order works.
# An archive may also need a library that the command doesn't name. Then the shared libraries stay.
"${command[0]}" -Wl,--start-group "${command[@]:1}" -Wl,--end-group 2>/dev/null || exec "$@"
((${#archives[@]} == 0)) || realpath "${archives[@]}" >"$list"
