#include "net/listen_check.h"

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "support/catch.h"

namespace quorate::net::listen_check_test {
namespace {

using matchers::Contains;

std::string FindingOf(const std::string& bind, const std::string& dialled, const std::string& peer) {
  const std::map<std::string, std::vector<std::string>> names = {{"debian", {"127.0.1.1"}},
                                                                 {"alias", {"127.0.1.1"}},
                                                                 {"localhost", {"::1", "127.0.0.1"}},
                                                                 {"four", {"192.0.2.1"}},
                                                                 {"six", {"2001:db8::1"}},
                                                                 {"both", {"2001:db8::2", "192.0.2.2"}},
                                                                 {"mixed", {"2001:db8::3", "127.0.1.1"}},
                                                                 {"unknown", {}}};
  const std::optional<HealthProblem> problem = CheckListenAddress(
      {{"", bind, 9093}, dialled, {peer}},
      [&](const std::string& host) { return names.contains(host) ? names.at(host) : std::vector{host}; });
  return problem.has_value() ? problem->message : "";
}

TEST_CASE("A name that leads to loopback is a problem if a peer is on another machine", "[net]") {
  CHECK_THAT(FindingOf("debian", "debian", "four"), Contains("only at 127.0.1.1:9093"));
  CHECK_THAT(FindingOf("debian", "debian", "unknown"), Contains("unknown can't reach it"));
  CHECK_THAT(FindingOf("mixed", "mixed", "six"), Contains("only at 127.0.1.1:9093"));
  for (const char* const peer : {"debian", "alias", "localhost", "127.0.0.2"})
    CHECK(FindingOf("debian", "debian", peer).empty());
  for (const char* const bind : {"127.0.1.1", "localhost", "four", "six", "unknown", ""})
    CHECK(FindingOf(bind, "debian", "four").empty());
}

TEST_CASE("A wildcard is a problem if the network has only the other protocol", "[net]") {
  for (const char* const dialled : {"six", "::1", "mixed", "debian"})
    CHECK_THAT(FindingOf("0.0.0.0", dialled, "six"), Contains("is only IPv4"));
  CHECK_THAT(FindingOf("::", "four", "four"), Contains("is only IPv6"));
  for (const char* const dialled : {"four", "both", "localhost", "unknown"})
    CHECK(FindingOf("0.0.0.0", dialled, "six").empty());
  for (const char* const peer : {"four", "both", "alias", "unknown"})
    CHECK(FindingOf("0.0.0.0", "debian", peer).empty());
  CHECK(FindingOf("::", "debian", "six").empty());
}

}  // namespace
}  // namespace quorate::net::listen_check_test
