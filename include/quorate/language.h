// File: quorate/language.h
//
// Stops a compilation in a standard before C++20. Every other public header includes this one.
#ifndef QUORATE_LANGUAGE_H_
#define QUORATE_LANGUAGE_H_

#if defined(__cplusplus) && __cplusplus <= 201703L
#error "quorate needs C++20 or later: compile with -std=c++20"
// Compilers go on after #error, and bury it under errors that follow from it. A missing file stops them.
#include <quorate needs C++20>
#endif

#endif  // QUORATE_LANGUAGE_H_
