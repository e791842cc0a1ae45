#include "quorate/host_version.h"

#include <string>

#include "absl/strings/str_cat.h"

namespace quorate {

std::string HostVersion::ToString() const {
  if (node == kNoNode) return "no voter is known yet";
  switch (source) {
    case Source::kNotHeard:
      return absl::StrCat("node ", node.value(),
                          " hasn't said what its program reads: it wasn't connected since this node started");
    case Source::kRemembered:
      return absl::StrCat("the program of node ", node.value(),
                          ", which isn't connected now, last reported that it reads records up to version ", version);
    case Source::kConnected:
      break;
    case Source::kItself:
      return absl::StrCat("the program of node ", node.value(), " itself reads records up to version ", version);
  }
  return absl::StrCat("the program of node ", node.value(), " reads records up to version ", version);
}

}  // namespace quorate
