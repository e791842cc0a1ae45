#include "quorum/tenancy/host_intake.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <variant>

#include "raft/control_records.h"

namespace quorate::quorum {

// M-180: the quorum's own records pass, so that a full host still helps to elect leaders and to move groups.
bool HostIntake::Admits(const Message& message) {
  const auto* const push = std::get_if<FetchResponse>(&message.body);
  if (push != nullptr && push->batches.empty() && !context_.turns.Awaits(Work::kFetch)) {
    // A full host begins no download, and a checkpoint for it would only hold one of its leader's turns.
    const bool declines = push->snapshot.has_value() && !downloads_ &&
                          !context_.tenancy->resources().AdmitToDisk(0, /*frees_space=*/false).ok();
    context_.core->SetDiskRoom(context_.Now(), /*is_full=*/false, declines ? 0 : UINT32_MAX);
  }
  if (push == nullptr || std::ranges::none_of(push->batches, raft::CarriesData)) return true;
  if (!context_.fault.ok() || context_.tenancy->resources().MayLog()) return true;
  // Each change of the credit opens a new session, in which the leader goes on from this log's end.
  context_.core->SetDiskRoom(context_.Now(), /*is_full=*/false, 0);
  context_.turns.Take(Work::kFetch, [this] {
    context_.turns.End(Work::kFetch);
    context_.core->SetDiskRoom(context_.Now(), /*is_full=*/false, UINT32_MAX);
  });
  return false;
}

void HostIntake::QueueDownload(raft::Effects& effects) {
  if (effects.write_snapshot.has_value()) moved_at_ = context_.Now();
  if ((downloads_ || request_ != nullptr) &&
      (effects.abandon_snapshot || effects.install_snapshot.has_value() || epoch_ != context_.core->epoch())) {
    request_.reset();
    downloads_ = false;
  }
  for (auto at = effects.send.begin(); at != effects.send.end();) {
    if (const auto* const request = std::get_if<SnapshotRequest>(&at->body)) {
      epoch_ = request->epoch;
      request_ = std::make_unique<Message>(std::move(*at));
      at = effects.send.erase(at);
    } else {
      ++at;
    }
  }
  if (request_ != nullptr && context_.turns.Take(Work::kDownload)) {
    effects.send.push_back(std::move(*std::exchange(request_, nullptr)));
    if (!std::exchange(downloads_, true)) moved_at_ = context_.Now();
    if (!watches_idleness_) EndDownloadIfIdle();
  }
  if (!downloads_) context_.turns.End(Work::kDownload);
}

// A download from a leader that sends nothing goes to the end of the queue.
void HostIntake::EndDownloadIfIdle() {
  const absl::Duration left = (moved_at_ + context_.options.timeouts.fetch) - context_.Now();
  watches_idleness_ = downloads_ = downloads_ && left > absl::ZeroDuration();
  if (downloads_) context_.RunLater(left, [this] { EndDownloadIfIdle(); });
}

}  // namespace quorate::quorum
