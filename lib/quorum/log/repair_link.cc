#include "quorum/log/repair_link.h"

#include <algorithm>
#include <cstdlib>
#include <string>

#include "base/little_endian.h"
#include "base/retry.h"
#include "quorate/limits.h"
#include "quorum/snapshot_file.h"
#include "raft/epoch_gaps.h"
#include "raft/quorum_notes.h"

namespace quorate::quorum {
namespace {

constexpr int kRoundsPerPiece = 3;  // a repeated piece delays the next one on a slow link
constexpr int kSilentRoundsMax = 12;

void PutPosition(const std::optional<LogPosition>& position, std::string* out) {
  const LogPosition value = position.value_or(LogPosition{Epoch(), kNoOffset});
  AppendLittleEndian(value.epoch.value(), out);
  AppendLittleEndian(value.end.value(), out);
}

std::optional<LogPosition> TakePosition(ByteReader* in) {
  const Epoch epoch(in->Take<int32_t>());
  const Offset end(in->Take<int64_t>());
  if (epoch < Epoch(0) || end < Offset(0)) return std::nullopt;
  return LogPosition{epoch, end};
}

void PutBlob(absl::string_view bytes, std::string* out) {
  AppendLittleEndian(static_cast<uint32_t>(bytes.size()), out);
  out->append(bytes.data(), bytes.size());
}

Bytes TakeBlob(ByteReader* in) {
  return Bytes::FromString(std::string(in->TakeString<uint32_t>(limits::kBatchBytesMax)));
}

std::optional<RepairRequest> ParseRepairRequest(absl::string_view bytes) {
  ByteReader in(bytes);
  RepairRequest request;
  request.from = Offset(in.Take<int64_t>());
  request.until = Offset(in.Take<int64_t>());
  request.anchor = TakePosition(&in);
  request.snapshot = TakePosition(&in);
  request.position = in.Take<uint64_t>();
  if (!in.ok() || request.from < Offset(0)) return std::nullopt;
  return request;
}

}  // namespace

bool RepairResponse::IsForeign(HistoryId own_history, Epoch own_epoch) const {
  if (!history.is_zero() && !own_history.is_zero() && history != own_history) return true;
  // M-45: a log without an id can't belong to a history whose first batch has one.
  if (own_history.is_zero() && raft::OriginOf(history) == raft::HistoryOrigin::kFounded) return true;
  return std::abs(int64_t{epoch.value()} - own_epoch.value()) >= raft::kLeftBehindEpochGap;
}

Bytes EncodeRepair(const RepairRequest& request) {
  std::string out;
  AppendLittleEndian(request.from.value(), &out);
  AppendLittleEndian(request.until.value(), &out);
  PutPosition(request.anchor, &out);
  PutPosition(request.snapshot, &out);
  AppendLittleEndian(request.position, &out);
  return Bytes::FromString(std::move(out));
}

Bytes EncodeRepair(const RepairResponse& response) {
  std::string out;
  PutBlob(EncodeRepair(response.request).view(), &out);
  AppendLittleEndian(response.history.value().high(), &out);
  AppendLittleEndian(response.history.value().low(), &out);
  AppendLittleEndian(response.epoch.value(), &out);
  AppendLittleEndian(static_cast<uint8_t>(response.leads), &out);
  AppendLittleEndian(static_cast<uint8_t>(response.anchor), &out);
  PutPosition(response.log_end, &out);
  PutBlob(EncodeVotersAt(response.voters), &out);
  PutPosition(response.snapshot, &out);
  AppendLittleEndian(response.chunk.info.bytes, &out);
  AppendLittleEndian(response.chunk.info.digest, &out);
  PutBlob(response.chunk.data.view(), &out);
  AppendLittleEndian(static_cast<uint32_t>(response.batches.size()), &out);
  for (const Batch& batch : response.batches) PutBlob(batch.bytes().view(), &out);
  return Bytes::FromString(std::move(out));
}

std::optional<RepairRequest> RepairRequestIn(const Message& message) {
  const auto* const question = std::get_if<RepairQuestion>(&message.body);
  return question == nullptr ? std::nullopt : ParseRepairRequest(question->bytes.view());
}

std::optional<RepairResponse> RepairResponseIn(const Message& message) {
  const auto* const answer = std::get_if<RepairAnswer>(&message.body);
  if (answer == nullptr) return std::nullopt;
  ByteReader in(answer->bytes.view());
  const std::optional<RepairRequest> request = ParseRepairRequest(TakeBlob(&in).view());
  if (!request.has_value()) return std::nullopt;
  RepairResponse response{.request = *request};
  const auto history_high = in.Take<uint64_t>();
  response.history = HistoryId(Uuid(history_high, in.Take<uint64_t>()));
  response.epoch = Epoch(in.Take<int32_t>());
  response.leads = in.Take<uint8_t>() != 0;
  response.anchor = static_cast<Holds>(in.Take<uint8_t>());
  response.log_end = TakePosition(&in);
  absl::StatusOr<raft::RecoveredState::VotersAt> voters = DecodeVotersAt(TakeBlob(&in).view());
  if (!voters.ok()) return std::nullopt;
  response.voters = *std::move(voters);
  response.snapshot = TakePosition(&in).value_or(LogPosition());
  response.chunk.info.id = request->snapshot.value_or(LogPosition());
  response.chunk.info.bytes = in.Take<uint64_t>();
  response.chunk.info.digest = in.Take<uint64_t>();
  response.chunk.data = TakeBlob(&in);
  LogPosition end{Epoch(), request->from};
  for (auto count = in.Take<uint32_t>(); count > 0; --count) {
    absl::StatusOr<Batch> batch = Batch::Parse(TakeBlob(&in));
    if (!batch.ok() || batch->base_offset() != end.end || batch->epoch() < end.epoch ||
        batch->header().cluster_hash != message.cluster_id.value().low()) {
      return std::nullopt;
    }
    end = {batch->epoch(), batch->end_offset()};
    response.batches.push_back(*std::move(batch));
  }
  if (!in.ok() || response.chunk.info.bytes > limits::kSnapshotBytesMax) return std::nullopt;
  return response;
}

NodeId AskedPeer(const Message& response) { return NodeId(static_cast<int32_t>(response.request_id)); }

absl::Duration RepairPause(const QuorumTimeouts& timeouts, int round) {
  return ExponentialBackoff(timeouts.request / 8, timeouts.request, std::min(round, 3));
}

void RepairLink::Ask(NodeId peer, const RepairRequest& request) {
  sender_.Send(ReplicaKey{peer}, sender_.identity()->incarnation, static_cast<uint32_t>(peer.value()),
               RepairQuestion{EncodeRepair(request)});
}

void RepairLink::Answer(const Message& asked, RepairResponse response) {
  std::erase_if(response.batches, [&](const Batch& batch) { return batch.end_offset() > response.request.until; });
  sender_.Send(asked.from, asked.request_incarnation, asked.request_id, RepairAnswer{EncodeRepair(response)});
}

void RepairLink::OnMessage(Message message) {
  if (!std::holds_alternative<RepairQuestion>(message.body) && !std::holds_alternative<RepairAnswer>(message.body))
    return others_->OnMessage(std::move(message));
  if (message.cluster_id != sender_.identity()->cluster_id || message.from.id == sender_.identity()->self.id) return;
  if (message.from.id < NodeId(0) || message.from.directory.is_zero()) return;
  if (!message.IsResponse() || message.request_incarnation == sender_.identity()->incarnation)
    on_repair_(std::move(message));
}

void PieceRequests::Offer(NodeId peer, LogPosition id) {
  if (request_.has_value()) return;
  peer_ = peer;
  request_ = RepairRequest{.snapshot = id};
  silent_rounds_ = 0;
  writing_ = false;
}

void PieceRequests::NextRound() {
  if (!request_.has_value() || writing_) return;
  if (silent_rounds_ == kSilentRoundsMax) return Cancel();
  if (silent_rounds_++ % kRoundsPerPiece == 0) link_.Ask(peer_, *request_);
}

bool PieceRequests::Takes(const RepairResponse& response) {
  if (request_ != response.request || writing_) return false;
  writing_ = response.chunk.data.size() > 0;
  if (!writing_) Cancel();
  return writing_;
}

void PieceRequests::ContinueAt(uint64_t position) {
  if (!request_.has_value() || !std::exchange(writing_, false)) return;
  request_->position = position;
  silent_rounds_ = 0;
  NextRound();
}

}  // namespace quorate::quorum
