// File: tests/processes/bounds/capped_node.h
//
// One `quorate server` on loopback whose private memory is capped at 1 GiB, so that it aborts if it needs more. Under a
// sanitizer it has no cap. QUORATE_BOUNDS_PROGRAM names another build of the program.
#ifndef QUORATE_TESTS_PROCESSES_BOUNDS_CAPPED_NODE_H_
#define QUORATE_TESTS_PROCESSES_BOUNDS_CAPPED_NODE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "cluster/cluster.h"
#include "cluster/server/test_client.h"
#include "support/process.h"
#include "support/wait.h"

namespace quorate::bounds {

inline constexpr uint64_t kCapBytes = uint64_t{1} << 30;
inline constexpr bool kIsCapped = testing::kSlowdown == 1;
inline constexpr absl::Duration kPatience = absl::Minutes(2);

enum class User : uint8_t { kAdmin, kWithoutRights };

class CappedNode {
 public:
  // Returns once the node serves. `properties` are further lines of its file.
  explicit CappedNode(const std::string& properties = "");

  [[nodiscard]] std::unique_ptr<kafka::testing::TestClient> Connect(User user = User::kAdmin) const;
  template <typename Response, typename Request>
  Response Ask(const Request& request, int16_t version) const {
    const auto client = Connect();
    client->Send(request, version, 1);
    REQUIRE_FALSE(client->IsSilentFor(kPatience));
    return client->Receive<Response>(version, 1);
  }
  // Writes one record to partition 0. Returns whether it was acknowledged.
  [[nodiscard]] bool Write(const std::string& topic, int64_t producer_id = -1) const;
  // Whether the process runs, and acknowledges a record in time.
  [[nodiscard]] bool Serves() const;

  [[nodiscard]] uint16_t controller_port() const { return static_cast<uint16_t>(cluster_.controller_port(1)); }
  [[nodiscard]] int http_port() const { return more_ports_[1]; }
  [[nodiscard]] std::string log() const { return testing::ReadText(cluster_.log(1)); }
  [[nodiscard]] int64_t PeakMebibytes() const;

 private:
  [[nodiscard]] uint16_t port(User user) const {
    return static_cast<uint16_t>(user == User::kAdmin ? cluster_.broker_port(1) : more_ports_[0]);
  }

  testing::Cluster cluster_;
  const std::vector<int> more_ports_ = testing::FreePorts(2);
};

}  // namespace quorate::bounds

#endif  // QUORATE_TESTS_PROCESSES_BOUNDS_CAPPED_NODE_H_
