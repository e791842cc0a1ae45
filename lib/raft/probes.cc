#include "raft/probes.h"

#include <utility>

#include "raft/running_change.h"

namespace quorate::raft {

ProbeKind KindOfProbe(const Message& message) {
  const auto* const request = std::get_if<ProbeRequest>(&message.body);
  const bool is_answer = std::holds_alternative<ProbeResponse>(message.body);
  if (request == nullptr && !is_answer) return ProbeKind::kNone;
  const bool has_bytes = !BytesOfProbe(message).empty();
  // Release 0.3 answers a repair without bytes.
  if ((message.request_id & kRepairRequestIdBit) != 0 && (has_bytes || is_answer)) return ProbeKind::kRepair;
  if (message.request_id == kSideRequestId) return ProbeKind::kSide;
  if (has_bytes && message.request_id == kHostLinkRequestId) return is_answer ? ProbeKind::kPulse : ProbeKind::kBundle;
  if (has_bytes) return ProbeKind::kUnknown;
  if (is_answer) return ProbeKind::kCoreAnswer;
  if (request->epoch > Epoch(0)) return ProbeKind::kEpochNotice;
  if (message.request_incarnation != message.from_incarnation) return ProbeKind::kFounderNotice;
  if (message.to.id == kProbePeer || !message.standing.has_value()) return ProbeKind::kEndpointCheck;
  return message.standing->bound ? ProbeKind::kHistoryCheck : ProbeKind::kFoundingQuestion;
}

MessageBody ProbeRequestWith(Bytes bytes) { return ProbeRequest{.epoch = Epoch(), .repair = std::move(bytes)}; }

MessageBody ProbeResponseWith(Bytes bytes) {
  ProbeResponse response;
  response.repair = std::move(bytes);
  return response;
}

absl::string_view BytesOfProbe(const Message& message) {
  if (const auto* request = std::get_if<ProbeRequest>(&message.body)) return request->repair.view();
  const auto* const response = std::get_if<ProbeResponse>(&message.body);
  return response == nullptr ? absl::string_view() : response->repair.view();
}

void SendProbe(Outbox& outbox, const EndpointCheck& check) {
  outbox.Ask({kProbePeer, DirectoryId()}, check.request_id, ProbeRequest{});
}

void SendProbe(Outbox& outbox, const FoundingQuestion& question) {
  outbox.Ask({question.to, DirectoryId()}, question.request_id, ProbeRequest{});
}

// Every other request has the sender's process in `request_incarnation`.
void SendProbe(Outbox& outbox, const FounderNotice& notice) {
  outbox.Answer({notice.to, notice.process, outbox.NewRequestId()}, ProbeRequest{});
}

void SendProbe(Outbox& outbox, const HistoryCheck& check) {
  outbox.Ask({check.to, DirectoryId()}, outbox.NewRequestId(), ProbeRequest{});
}

void SendProbe(Outbox& outbox, const EpochNotice& notice) {
  outbox.Ask(notice.to, outbox.NewRequestId(), ProbeRequest{.epoch = notice.epoch});
}

std::optional<Probe> ProbeIn(const Message& message) {
  switch (KindOfProbe(message)) {
    case ProbeKind::kEndpointCheck:
      return EndpointCheck{message.request_id};
    case ProbeKind::kFoundingQuestion:
      return FoundingQuestion{message.to.id, message.request_id};
    case ProbeKind::kFounderNotice:
      return FounderNotice{message.to, message.request_incarnation};
    case ProbeKind::kHistoryCheck:
      return HistoryCheck{message.to.id};
    case ProbeKind::kEpochNotice:
      return EpochNotice{message.to, std::get<ProbeRequest>(message.body).epoch};
    default:
      return std::nullopt;
  }
}

}  // namespace quorate::raft
