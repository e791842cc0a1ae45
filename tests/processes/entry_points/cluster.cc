#include "absl/strings/str_cat.h"
#include "entry_point.h"
#include "ledger.h"
#include "quorate/cluster_member.h"
#include "quorate/quorum_host.h"
#include "quorate/record.h"

namespace quorate::entry_points {
namespace {

void LetSend(auto* topic, const std::string& target) {
  if constexpr (requires { topic->sends_to; }) topic->sends_to = {target};
}

class ClusterEntry final : public EntryPoint {
 public:
  absl::Status Open(const Settings& settings) override {
    keys_ = KeysOf(settings.Number("partitions"));
    ClusterMemberOptions options;
    settings.Fill(&options);
    options.http = StatusServer(settings.Text("http"));
    options.address.host = settings.Has("address") ? settings.Text("address") : "127.0.0.1";
    options.address.port = static_cast<uint16_t>(settings.Number("port"));
    options.on_fault = [](const absl::Status&) { Pass("on_fault"); };
    options.topics = {{.name = kTopic,
                       .partitions = settings.Number("partitions"),
                       .replicas = 3,
                       .state_machines =
                           [settings](const ReplicaInfo& replica) {
                             if (replica.id.partition == 0) Pass("factory");
                             return NewLedger(settings.Database(replica.directory));
                           },
                       .configure_group = [settings](QuorumOptions& group) { settings.FillGroup(&group); }}};
    if (settings.Has("second_topic")) {
      options.topics.push_back(options.topics.front());
      options.topics.back().name = settings.Text("second_topic");
      if (settings.Has("sends")) LetSend(&options.topics.front(), options.topics.back().name);
    }
    if (settings.Has("worker")) {
      options.id = kNoNode;
      options.storage = {};
      options.topics.clear();
    }
    options.configure = [settings](NodeOptions& node) {
      settings.FillFounding(&node.founding);
      if (settings.Has("version")) node.quorate_version_max = static_cast<int16_t>(settings.Number("version"));
    };
    auto member = ClusterMember::Open(std::move(options));
    if (!member.ok()) return member.status();
    member_ = *std::move(member);
    return absl::OkStatus();
  }
  absl::Status WaitUntilReady(absl::Duration timeout) override { return member_->WaitUntilReady(timeout); }
  absl::Status WaitUntilInSync(absl::Duration timeout) override { return member_->WaitUntilInSync(timeout); }
  absl::Status Shutdown() override { return member_->Shutdown(kCallTimeout); }
  void Write(int partition, std::string record, AnswerDone done) override {
    member_->Write(kTopic, keys_.at(static_cast<size_t>(partition)), std::move(record), {}, std::move(done));
  }
  Answer Read(int partition, const std::string& question) override {
    return member_->Query(kTopic, keys_.at(static_cast<size_t>(partition)), question);
  }
  NodeId Leader(int partition) override { return LeaderIn(*member_->node()->image(), partition); }

 private:
  std::vector<std::string> keys_;
  std::unique_ptr<ClusterMember> member_;
};

}  // namespace

std::vector<std::string> KeysOf(int partitions) {
  std::vector<std::string> keys(static_cast<size_t>(partitions));
  for (int number = 0, missing = partitions; missing > 0; ++number) {
    const std::string key = absl::StrCat(number);
    if (std::exchange(keys[static_cast<size_t>(PartitionOfKey(key, partitions))], key).empty()) --missing;
  }
  return keys;
}

NodeId LeaderIn(const MetadataImage& image, int partition) {
  const auto topic = image.FindTopic(kTopic);
  return topic.has_value() ? image.FindPartition(topic->id, partition)->leader : kNoNode;
}

std::unique_ptr<EntryPoint> NewCluster() { return std::make_unique<ClusterEntry>(); }

}  // namespace quorate::entry_points
