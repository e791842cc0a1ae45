#include "quorum/context/host_intake.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <variant>

#include "raft/control_records.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kAskAgainAfter = absl::Milliseconds(250);

}  // namespace

// M-180: the quorum's own records pass, so that a full host still helps to elect leaders and to move groups.
bool HostIntake::Admits(const Message& message) {
  if (!context_.tenancy.sharing().disk) return true;
  const auto* const push = std::get_if<FetchResponse>(&message.body);
  if (push != nullptr && push->batches.empty() && !awaits_room_ && !context_.turns.Awaits(Work::kFetch)) {
    // A full host begins no download, and a checkpoint for it would only hold one of its leader's turns.
    const bool declines = push->snapshot.has_value() && !downloads_ &&
                          !context_.tenancy.resources().AdmitToDisk(0, /*frees_space=*/false).ok();
    SetCredit(declines ? 0 : UINT32_MAX);
  }
  if (push == nullptr || std::ranges::none_of(push->batches, raft::CarriesData)) return true;
  if (!context_.fault.ok()) return true;
  HostResources& host = context_.tenancy.resources();
  if (!host.MayLog()) {
    SetCredit(0);
    context_.turns.Take(Work::kFetch, [this] {
      context_.turns.End(Work::kFetch);
      SetCredit(UINT32_MAX);
    });
    return false;
  }
  uint64_t bytes = 0;
  for (const Batch& batch : push->batches) bytes += batch.size();
  const uint64_t room = host.RoomForPush(bytes);
  if (room < bytes) AskForLess(room);
  return room == bytes;
}

// Each change of the credit opens a new session, in which the leader goes on from this log's end.
void HostIntake::SetCredit(uint32_t bytes) { context_.core->SetDiskRoom(context_.Now(), /*is_full=*/false, bytes); }

// A leader sends one batch whatever the credit, so without the wait, a batch that never fits would be sent in a loop.
void HostIntake::AskForLess(uint64_t room) {
  SetCredit(0);
  if (std::exchange(awaits_room_, true)) return;
  context_.RunLater(kAskAgainAfter, [this, room] {
    awaits_room_ = false;
    if (context_.fault.ok() && !context_.turns.Awaits(Work::kFetch))
      SetCredit(static_cast<uint32_t>(std::max<uint64_t>(room / 2, 1)));
  });
}

void HostIntake::QueueDownload(raft::Effects& effects) {
  if (!context_.tenancy.sharing().turns) return;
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
