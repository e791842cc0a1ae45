// The application's handle to a consumer.
#include "quorate/consumer.h"

#include <utility>

#include "node/consumer_core.h"
#include "quorate/node.h"
#include "quorate/status.h"

namespace quorate {
namespace {

class ConsumerHandle final : public Consumer {
 public:
  explicit ConsumerHandle(std::shared_ptr<node::ConsumerCore> core) : core_(std::move(core)) {}
  ~ConsumerHandle() override {
    core_->End(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the consumer was destroyed"));
    core_->Finish();
  }
  void Read(const TopicPartition& partition, ReadFrom from, ReadOptions options, ReadDone done) override {
    core_->Read(partition, from, options, std::move(done));
  }
  absl::Status Assign(std::vector<TopicPartition> partitions, ReadFrom from) override {
    return core_->Assign(std::move(partitions), from);
  }
  absl::Status Seek(const TopicPartition& partition, ReadFrom from) override { return core_->Seek(partition, from); }
  [[nodiscard]] std::optional<Offset> Position(const TopicPartition& partition) const override {
    return core_->Position(partition);
  }
  absl::StatusOr<Polled> Poll(absl::Duration timeout) override { return core_->Poll(timeout); }
  void Commit(Positions positions, CommitDone done) override {
    core_->offsets().Commit(std::move(positions), std::move(done));
  }
  void Committed(std::vector<TopicPartition> partitions, CommittedDone done) override {
    core_->offsets().Committed(partitions, std::move(done));
  }

 private:
  const std::shared_ptr<node::ConsumerCore> core_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Consumer>> Consumer::Create(Node* node, ConsumerOptions options) {
  if (options.partition_bytes < 1 || options.buffer_bytes < 1) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "a consumer's options: partition_bytes and buffer_bytes are at least 1");
  }
  std::shared_ptr<node::RecordAccess> access = node->record_access();
  if (access == nullptr) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "the node is no broker (process.roles)");
  }
  auto core = std::make_shared<node::ConsumerCore>(access, options);
  if (absl::Status joined = access->Join(core); !joined.ok()) return joined;
  return std::make_unique<ConsumerHandle>(std::move(core));
}

}  // namespace quorate
