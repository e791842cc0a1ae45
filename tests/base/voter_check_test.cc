#include "base/voter_check.h"

#include <string>
#include <vector>

#include "support/catch.h"

namespace quorate {
namespace {

Voter At(int id, const std::string& host) { return {{NodeId(id), DirectoryId()}, {{"CONTROLLER", host, 9093}}, 0, 1}; }

TEST_CASE("Wildcard and loopback addresses are recognized in all their spellings") {
  for (const char* host : {"0.0.0.0", "0", "::", "0:0:0:0:0:0:0:0", "::ffff:0.0.0.0"}) {
    INFO(host);
    CHECK(IsAnyAddress(host));
    CHECK(IsOwnMachine(host));
  }
  for (const char* host : {"localhost", "LocalHost.", "db.localhost", "127.0.0.1", "127.1.2.3", "::1",
                           "0:0:0:0:0:0:0:1", "0000::0001", "::ffff:127.0.0.1"}) {
    INFO(host);
    CHECK_FALSE(IsAnyAddress(host));
    CHECK(IsOwnMachine(host));
  }
  for (const char* host : {"", ".", "db-1", "10.0.0.1", "100.0.0.0", "localhost.example.org", "127.example.org", "::2",
                           "::1:1", "fe80::1", "2001:db8::1", "notlocalhost"}) {
    INFO(host);
    CHECK_FALSE(IsAnyAddress(host));
    CHECK_FALSE(IsOwnMachine(host));
  }
}

TEST_CASE("A bad address yields a phrase that the caller can append to an error message") {
  const auto fault = [](const std::string& host, uint16_t port = 9093) {
    return FindAddressFault({"CONTROLLER", host, port});
  };
  for (const char* host : {"db-1", "db_1.example.org", "10.0.0.1", "fe80::1%eth0", "0.0.0.0"})
    CHECK(fault(host).empty());
  CHECK(fault("") == "has an endpoint without a host");
  CHECK(fault("db-1", 0) == "has the endpoint db-1:0, whose port must not be 0");
  CHECK(fault("[::1]") == "has the host [::1]: an IPv6 address stands there without brackets");
  CHECK(fault(std::string(256, 'h')) == "has a host name of 256 bytes; at most 255 are allowed");
  for (const char* host : {"db 1", "db-1/x", "1@db", "a,b", "z\xc3\xbcrich", "a\n"}) CHECK_FALSE(fault(host).empty());
}

TEST_CASE("All problems of a voter set are reported together") {
  CHECK(FindVoterFaults({}).empty());
  CHECK(FindVoterFaults({{At(1, "a"), At(2, "b")}}).empty());
  const std::vector<std::string> faults = FindVoterFaults({{At(1, "a"), At(1, ""), At(-1, "c")}});
  CHECK(faults == std::vector<std::string>{"names node 1 twice", "has voter 1, which has an endpoint without a host",
                                           "has voter -1, which has a negative id; ids start at 0"});
  CHECK(FindVoterFaults(std::vector<Voter>(32, At(1, "a"))).front() == "has 32 voters; at most 31 are allowed");
}

TEST_CASE("A voter set must not mix loopback and remote addresses") {
  CHECK(FindLocalAddress({{At(1, "localhost"), At(2, "127.0.0.1")}}).empty());
  CHECK(FindLocalAddress({{At(1, "a"), At(2, "b")}}).empty());
  CHECK(
      FindLocalAddress({{At(1, "a"), At(2, "::1")}}) ==
      "has voter 2 at ::1, which leads everybody to his own machine, and voter 1 at a; give each the address at which "
      "the others find it");
  CHECK(FindLocalAddress({{At(1, "a"), At(2, "::1")}}, NodeId(2)).empty());  // node 2 ignores its own address
}

}  // namespace
}  // namespace quorate
