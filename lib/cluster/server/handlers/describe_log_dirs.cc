// DescribeLogDirs: the disk usage of this broker's partitions, for kafka-log-dirs. The figures come from
// Backend::log_dirs, which node/kafka_plane.cc supplies.
#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
#include "cluster/server/ruling.h"
#include "controller/configs.h"
#include "wire/messages/partition_admin.h"

namespace quorate::kafka {
namespace {

using wire::DescribeLogDirsRequest;
using wire::DescribeLogDirsResponse;
using Wanted = std::optional<std::set<std::pair<std::string, int32_t>>>;  // nullopt selects all partitions

Wanted WantedOf(const DescribeLogDirsRequest& request) {
  if (!request.topics.has_value()) return std::nullopt;
  Wanted wanted(std::in_place);
  for (const DescribeLogDirsRequest::DescribableLogDirTopic& topic : *request.topics) {
    for (const int32_t partition : topic.partitions) wanted->emplace(topic.topic, partition);
  }
  return wanted;
}

DescribeLogDirsResponse::DescribeLogDirsResult Show(const LogDir& directory, const Wanted& wanted, bool is_cordoned) {
  DescribeLogDirsResponse::DescribeLogDirsResult shown;
  shown.error_code = ErrorCodeOf(directory.status);
  shown.log_dir = directory.path;
  shown.total_bytes = directory.total_bytes;
  shown.usable_bytes = directory.usable_bytes;
  shown.is_cordoned = (is_cordoned || directory.is_cordoned) && directory.status.ok();
  std::map<std::string, size_t> places;  // each topic's index in the response
  for (const LogDir::Partition& partition : directory.partitions) {
    if (wanted.has_value() && !wanted->contains({partition.topic, partition.index})) continue;
    const auto [place, added] = places.emplace(partition.topic, shown.topics.size());
    if (added) shown.topics.emplace_back().name = partition.topic;
    shown.topics[place->second].partitions.push_back(
        {partition.index, partition.bytes, partition.lag, partition.is_future});
  }
  return shown;
}

}  // namespace

void ServeDescribeLogDirs(const Backend& backend, ApiTable* table) {
  if (backend.log_dirs == nullptr) return;
  table->Serve<DescribeLogDirsRequest>(
      {.needs = OnCluster<kDescribe>},
      [backend](const Call&, const DescribeLogDirsRequest& request, Reply<DescribeLogDirsResponse> reply) {
        const Wanted wanted = WantedOf(request);
        const bool is_cordoned = controller::IsCordoned(*backend.requests->Image(), backend.self);
        DescribeLogDirsResponse response;
        for (const LogDir& directory : backend.log_dirs()) {
          response.results.push_back(Show(directory, wanted, is_cordoned));
        }
        std::move(reply)(std::move(response));
      });
}

}  // namespace quorate::kafka
