// File: quorate/version.h
//
// The release of these headers, for code that builds against several releases:
//
//   #if QUORATE_VERSION_AT_LEAST(0, 5, 0)
//
// Releases before 0.5.0 lack this header; __has_include tells. The feature level quorate.version is another number
// (quorate/metadata.h).
#ifndef QUORATE_VERSION_H_
#define QUORATE_VERSION_H_

#include "quorate/language.h"

#define QUORATE_VERSION_MAJOR 2
#define QUORATE_VERSION_MINOR 0
#define QUORATE_VERSION_PATCH 0
#define QUORATE_VERSION_STRING "2.0.0"

#define QUORATE_VERSION_AT_LEAST(major, minor, patch)                   \
  (QUORATE_VERSION_MAJOR != (major)   ? QUORATE_VERSION_MAJOR > (major) \
   : QUORATE_VERSION_MINOR != (minor) ? QUORATE_VERSION_MINOR > (minor) \
                                      : QUORATE_VERSION_PATCH >= (patch))

#endif  // QUORATE_VERSION_H_
