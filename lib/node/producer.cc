// The application's handle to a producer.
#include "quorate/producer.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/producer_core.h"
#include "quorate/node.h"
#include "quorate/status.h"

namespace quorate {
namespace {

class ProducerHandle final : public Producer {
 public:
  explicit ProducerHandle(std::shared_ptr<node::ProducerCore> core) : core_(std::move(core)) {}
  ~ProducerHandle() override {
    core_->End(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the producer was destroyed"));
    core_->Finish();
  }
  void Send(const ProducerRecord& record, Done done) override { core_->Send(record, std::move(done)); }
  absl::Status Flush(absl::Duration timeout) override { return core_->Flush(timeout); }

 private:
  const std::shared_ptr<node::ProducerCore> core_;
};

absl::Status Check(const ProducerOptions& options) {
  std::string problems;
  if (options.acks != Acks::kNone && options.acks != Acks::kLeader && options.acks != Acks::kAll) {
    absl::StrAppend(&problems, "\nacks: kNone, kLeader or kAll");
  }
  if (options.compression < RecordCompression::kNone || options.compression > RecordCompression::kZstd) {
    absl::StrAppend(&problems, "\ncompression: kNone, kGzip, kSnappy, kLz4 or kZstd");
  }
  if (options.delivery_timeout <= absl::ZeroDuration() || options.delivery_timeout > absl::Hours(24)) {
    absl::StrAppend(&problems, "\ndelivery_timeout: more than nothing, a day at most");
  }
  if (options.buffer_bytes == 0 || options.batch_bytes == 0 || options.batch_bytes > INT32_MAX / 2) {
    absl::StrAppend(&problems, "\nbuffer_bytes, batch_bytes: at least 1, a batch at most 1 GiB");
  }
  if (problems.empty()) return absl::OkStatus();
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat("a producer's options:", problems));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Producer>> Producer::Create(Node* node, ProducerOptions options) {
  if (absl::Status bad = Check(options); !bad.ok()) return bad;
  std::shared_ptr<node::RecordAccess> access = node->record_access();
  if (access == nullptr) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "the node is no broker (process.roles)");
  }
  auto core = std::make_shared<node::ProducerCore>(access, options, access->DrawSeed());
  if (absl::Status joined = access->Join(core); !joined.ok()) return joined;
  return std::make_unique<ProducerHandle>(std::move(core));
}

}  // namespace quorate
