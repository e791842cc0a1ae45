#include "model.h"

#include <ctime>

#include "metadata/image_builder.h"
#include "metadata/record_codec.h"
#include "quorate/status.h"

namespace quorate::bench {
namespace {

constexpr Epoch kEpoch{1};
constexpr size_t kChunkBytes = 1u << 20;  // a node's state machine applies this many bytes of the log per call
constexpr size_t kRecordBytesMax = 1024;  // the largest record in this benchmark

absl::Duration CpuTime() {
  timespec now{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return absl::DurationFromTimespec(now);
}

}  // namespace

Turn::Turn(Cost& cost) : cost_(cost), begin_(CpuTime()) {}

Turn::~Turn() {
  const absl::Duration took = CpuTime() - begin_;
  ++cost_.turns;
  cost_.longest = std::max(cost_.longest, took);
  cost_.all += took;
}

Model::Model() : controller_({.cluster_id = ClusterId(Uuid(1, 2))}, random_) {
  controller_.Claim(follower_, kEpoch, now_);
}

absl::Status Model::Carry(const std::vector<metadata::Record>& records, uint64_t number) {
  if (records.empty()) return absl::OkStatus();
  for (const metadata::Record& record : records) {
    if (log_.empty() || log_.back().bytes.size() >= kChunkBytes) {
      log_.emplace_back().bytes.reserve(kChunkBytes + kRecordBytesMax);
      log_.back().sizes.reserve(kChunkBytes / 16);
    }
    const std::string bytes = metadata::EncodeRecord(record);
    log_.back().bytes += bytes;
    log_.back().sizes.push_back(bytes.size());
  }
  absl::Status replayed = controller_.Replay(records, end_, kEpoch, number);
  end_ += static_cast<int64_t>(records.size());
  cost_.records += records.size();
  return replayed;
}

absl::Status Model::Tick() {
  while (controller_.NextDeadline() <= now_) {
    const auto ticked = Take([](controller::Controller& controller, const controller::RequestContext& context) {
      return controller.Tick(context);
    });
    if (!ticked.ok()) return ticked.status();
    if (watched_ == kNoNode || image()->LeaderCount(watched_) > 0) continue;
    cost_.led = cost_.controller.all;
    watched_ = kNoNode;
  }
  return absl::OkStatus();
}

absl::Status Model::Follow() {
  for (; !log_.empty(); log_.pop_front()) {
    // Build one metadata image (an immutable view of the metadata) per chunk, as node::MetadataApplier does.
    const Turn turn(cost_.follower);
    metadata::ImageBuilder builder(follower_);
    absl::string_view rest = log_.front().bytes;
    for (const size_t size : log_.front().sizes) {
      const absl::StatusOr<metadata::Record> decoded = metadata::DecodeRecord(rest.substr(0, size));
      if (!decoded.ok()) return decoded.status();
      if (absl::Status applied = builder.Replay(*decoded); !applied.ok()) return applied;
      rest.remove_prefix(size);
    }
    const Offset end = follower_->provenance().end + static_cast<int64_t>(log_.front().sizes.size());
    follower_ = std::move(builder).Build({end, kEpoch}).image;
  }
  if (follower_->digest() == controller_.uncommitted()->digest()) return absl::OkStatus();
  return absl::InternalError("the follower's state differs from the controller's");
}

}  // namespace quorate::bench
