#include "raft/outbox.h"

#include <algorithm>
#include <variant>

#include "base/invariant.h"

namespace quorate::raft {

void Outbox::Stored(uint64_t sequence) {
  // A number that was never given out would open the gate for the future.
  if (!QUORATE_INVARIANT(sequence <= requested_, "stored=", sequence, " requested=", requested_)) return;
  stored_ = std::max(stored_, sequence);
}

void Outbox::Ask(const ReplicaKey& to, uint64_t request_id, MessageBody body) {
  QUORATE_INVARIANT(request_id > 0 && request_id <= last_request_id_, "request=", request_id,
                    " last=", last_request_id_);
  Answer({to, self_.incarnation, request_id}, std::move(body));
}

void Outbox::Answer(const Asker& asker, MessageBody body) {
  if (queue_.size() >= kHeldMax) return;
  queue_.push_back({gate_, Message{.cluster_id = self_.cluster_id,
                                   .from = self_.key,
                                   .from_incarnation = self_.incarnation,
                                   .to = asker.key,
                                   .request_incarnation = asker.incarnation,
                                   .request_id = asker.request_id,
                                   .body = std::move(body)}});
  if (standing_) queue_.back().message.standing = standing_();
}

void Outbox::WithdrawFetches() {
  std::erase_if(queue_, [](const Held& held) { return std::holds_alternative<FetchRequest>(held.message.body); });
}

std::vector<Message> Outbox::Take() {
  std::vector<Message> out;
  size_t ready = 0;
  while (ready < queue_.size() && IsStored(queue_[ready].needs)) ++ready;
  if (ready == 0) return out;
  out.reserve(ready);
  for (size_t i = 0; i < ready; ++i) out.push_back(std::move(queue_[i].message));
  queue_.erase(queue_.begin(), queue_.begin() + std::ssize(out));
  return out;
}

}  // namespace quorate::raft
