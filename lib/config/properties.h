// File: config/properties.h
//
// Java's properties format, which Kafka's configuration files are in: `key=value` lines with comments, lines that
// continue after a backslash, and escapes. Kept apart from what the keys mean (server_properties.cc), so that each
// value keeps the line that it came from: an error is only of use if it says where.
//
// The rules are those of java.util.Properties.load, except that malformed \u escapes and lines without
// a key are reported with their line instead of thrown or taken as an empty key. And Java takes every file for Latin-1;
// here keys and values are UTF-8. If one isn't, that is the only problem, and there are no properties.
//
// Pure functions; any thread.
#ifndef QUORATE_CONFIG_PROPERTIES_H_
#define QUORATE_CONFIG_PROPERTIES_H_

#include <cstddef>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace quorate::config {

struct Property {
  std::string key;
  std::string value;
  int line = 0;                // of its first line, from 1; 0: not from a file
  size_t trailing_blanks = 0;  // how many blanks at the end of `value` weren't escaped
};

struct PropertyProblem {
  int line = 0;
  std::string message;
};

struct ParsedProperties {
  std::vector<Property> properties;  // in the order of the file; a key may come twice
  std::vector<PropertyProblem> problems;
};

ParsedProperties ParseProperties(absl::string_view text);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_PROPERTIES_H_
