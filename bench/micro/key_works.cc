// Calls by key to sharded state, from the router of each of three instances through their hosts and links to the
// state machines and back. Each caller begins its next call when its last has ended.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/xoshiro.h"
#include "instance_trio.h"
#include "quorate/sharded_state.h"
#include "work.h"

namespace quorate::bench {
namespace {

constexpr char kShardedTopic[] = "sharded";
constexpr int32_t kShardedPartitions = 64;  // as the manual advises
constexpr int64_t kKeyCallers = int64_t{256} * InstanceTrio::kInstances;

class CountingPartition final : public StateMachine {
 public:
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    applied_ += records.size();
    return absl::OkStatus();
  }
  absl::StatusOr<std::string> Query(absl::string_view /*question*/) const { return absl::StrCat(applied_); }

 private:
  size_t applied_ = 0;
};

class KeyWork final : public Work {
 public:
  enum class Call { kWrite, kQuery };

  static absl::StatusOr<std::unique_ptr<Work>> Make(Call call) {
    std::unique_ptr<KeyWork> work(new KeyWork(call));
    absl::Status status = work->trio_.Start([](ClusterMemberOptions& options) {
      options.topics = {{.name = kShardedTopic,
                         .partitions = kShardedPartitions,
                         .replicas = InstanceTrio::kInstances,
                         .state_machines = [](const ReplicaInfo&) { return std::make_unique<CountingPartition>(); }}};
    });
    if (status.ok()) status = work->CallEachPartition();
    if (!status.ok()) return status;
    return std::unique_ptr<Work>(std::move(work));
  }

  absl::Status Run(int64_t operations) override {
    unbegun_ = operations;
    for (int64_t caller = 0; caller < kKeyCallers; ++caller)
      BeginNext(static_cast<int>(caller % InstanceTrio::kInstances));
    return AwaitCalls();
  }

  [[nodiscard]] int64_t wake_ups() const override { return trio_.wake_ups(); }

 private:
  explicit KeyWork(Call call) : call_(call) {}

  // One call at a time. So each router finds the leaders, opens its sessions, and sees what a lone call takes.
  absl::Status CallEachPartition() {
    for (int32_t partition = 0; partition < kShardedPartitions; ++partition) {
      const std::string key = KeyOfPartition(partition, kShardedPartitions);
      for (int instance = 0; instance < InstanceTrio::kInstances; ++instance) {
        Begin(instance, key);
        if (absl::Status ended = AwaitCalls(); !ended.ok()) return ended;
      }
    }
    return absl::OkStatus();
  }

  void BeginNext(int instance) {
    if (unbegun_ == 0 || !failure_.ok()) return;
    --unbegun_;
    Begin(instance, absl::StrCat(keys_.Below(1'000'000)));
  }

  void Begin(int instance, const std::string& key) {
    ++open_;
    const auto done = [this, instance](const absl::StatusOr<std::string>& result) {
      --open_;
      failure_.Update(result.status());
      BeginNext(instance);
    };
    if (call_ == Call::kWrite) return trio_.member(instance).Write(kShardedTopic, key, record_, WriteOptions(), done);
    trio_.member(instance).Query(kShardedTopic, key, "count", WriteOptions().timeout, done);
  }

  absl::Status AwaitCalls() {
    failure_.Update(trio_.Await("the calls by key", [this] { return open_ == 0; }));
    return failure_;
  }

  const Call call_;
  const std::string record_ = std::string(100, 'k');
  Xoshiro keys_{12};
  int64_t unbegun_ = 0;
  int64_t open_ = 0;
  absl::Status failure_;
  InstanceTrio trio_;  // last, because its end completes the open calls
};

}  // namespace

void AddKeyWorks(std::vector<WorkSpec>& works) {
  // All callers begin a run at the same moment, so each needs several calls before they are spread over time.
  constexpr int64_t kGroup = kKeyCallers * 2;
  works.push_back({"key_write", "a write of 100 B to one of 64 partitions on three instances, each with 256 callers",
                   kGroup * 2, kGroup, [](const std::string&) { return KeyWork::Make(KeyWork::Call::kWrite); }});
  works.push_back({"key_query", "a query there", kGroup * 2, kGroup,
                   [](const std::string&) { return KeyWork::Make(KeyWork::Call::kQuery); }});
}

}  // namespace quorate::bench
