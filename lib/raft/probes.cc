#include "raft/probes.h"

#include <utility>

#include "raft/running_change.h"

namespace quorate::raft {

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

MessageBody BodyOf(RepairProbe probe) { return ProbeRequest{.epoch = Epoch(), .repair = std::move(probe.request)}; }

std::optional<Probe> ProbeIn(const Message& message) {
  const auto* const probe = std::get_if<ProbeRequest>(&message.body);
  if (probe == nullptr) return std::nullopt;
  if (probe->repair.size() > 0) return RepairProbe{probe->repair};
  if (probe->epoch > Epoch(0)) return EpochNotice{message.to, probe->epoch};
  if (message.request_incarnation != message.from_incarnation)
    return FounderNotice{message.to, message.request_incarnation};
  if (message.to.id == kProbePeer || !message.standing.has_value()) return EndpointCheck{message.request_id};
  if (message.standing->bound) return HistoryCheck{message.to.id};
  return FoundingQuestion{message.to.id, message.request_id};
}

}  // namespace quorate::raft
