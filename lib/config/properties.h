// File: config/properties.h
//
// Parses Java's properties format, which Kafka's configuration files use: `key=value` lines with comments, escapes, and
// lines that continue after a backslash. Each value keeps its line number for error messages. server_properties.cc
// gives the keys their meaning.
//
// The rules are those of java.util.Properties.load, with two differences. A malformed \u escape or a line without a key
// is reported as a problem, with its line number. And the text is read as Latin-1, as in Java, only if it isn't valid
// UTF-8, so names survive in either encoding.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CONFIG_PROPERTIES_H_
#define QUORATE_CONFIG_PROPERTIES_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace quorate::config {

struct Property {
  std::string key;
  std::string value;
  int line = 0;  // the number of its first line, from 1; 0 if it isn't from a file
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
