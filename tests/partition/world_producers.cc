// Idempotent producers: each record is sent, five at a time, until it is acknowledged.
#include <algorithm>

#include "partition/world.h"
#include "wire/errors.h"

namespace quorate::partition {
namespace {

constexpr size_t kInFlightMax = 5;
constexpr absl::Duration kRetryAfter = absl::Milliseconds(60);

}  // namespace

void World::Produce(int producer) {
  Producer& self = producers_[static_cast<size_t>(producer)];
  // None goes further than five beyond the first one that isn't acknowledged, as clients do: the leader knows no more.
  if (!self.open.empty() && self.batches - self.open.front().number >= kInFlightMax) return;
  // A partition that has records takes any sequence from a producer that it doesn't know (K-I5): were the second batch
  // there first, the first one would be refused for good. Over one connection they arrive in order; here not. A replica
  // that began behind deleted records knows nobody who was silent since.
  if ((self.batches == 1 || options_.deletes_records) && !self.open.empty()) return;
  Batch batch;
  batch.number = self.batches++;
  batch.record = ++last_record_;
  batch.info.last_delta = static_cast<int32_t>(random_.Below(3));
  batch.info.producer_id = producer;
  batch.info.producer_epoch = 0;
  batch.info.first_sequence = self.next_sequence;
  sequence_of_[batch.record] = {producer, self.next_sequence};
  self.next_sequence = SequenceAfter(self.next_sequence, batch.info.last_delta + 1);
  self.open.push_back(batch);
  SendOpen(producer);
}

void World::SendOpen(int producer) {
  for (Batch& batch : producers_[static_cast<size_t>(producer)].open) {
    if (batch.on_its_way) continue;
    batch.on_its_way = true;
    // Its metadata may be old.
    const int to = truth_.leader == kNoNode || random_.Below(8) == 0
                       ? static_cast<int>(1 + random_.Below(static_cast<uint64_t>(options_.replicas)))
                       : truth_.leader.value();
    const int copies = random_.Below(20) == 0 ? 2 : 1;  // sent again although the first one arrives, perhaps late
    for (int i = 0; i < copies; ++i) Send(0, to, [=, this](Node&) { OnProduceRequest(to, producer, batch); });
    After(kRetryAfter, [=, this, record = batch.record] {
      for (Batch& open : producers_[static_cast<size_t>(producer)].open) {
        if (open.record == record) open.on_its_way = false;
      }
      SendOpen(producer);
    });
  }
}

void World::OnProduceRequest(int id, int producer, const Batch& batch) {
  Node& self = node(id);
  if (self.in_the_past) return;
  const uint64_t token = ++last_token_;
  const auto answer = [=, this](int16_t error, Offset offset) {
    Send(id, 0, [](Node&) {});  // a message like others: it takes a number from the dice
    After(Below(options_.delay_max), [=, this] { OnProduceAnswer(producer, batch.record, error, offset); });
  };
  self.waiting.emplace(token, answer);
  partition::Write write;
  write.token = token;
  write.acks = -1;
  write.deadline = now_ + absl::Milliseconds(300);
  Effects effects;
  const Admission admission = self.replica->Append(now_, batch.info, write, &effects);
  if (admission.error != 0) {
    self.waiting.erase(token);
    answer(admission.error, admission.base);
  } else if (admission.append) {
    StoredBatch stored{batch.info, batch.record};
    stored.info.base = admission.base;
    stored.info.leader_epoch = self.replica->assignment().leader_epoch;
    Write(id, {stored});
  } else {
    ++totals_.duplicates;
  }
  Carry(id, effects);
  Check(id);
}

void World::OnProduceAnswer(int producer, int64_t record, int16_t error, Offset offset) {
  if (error != 0) return;  // sent again when its time has come
  const auto [known, is_new] = acknowledged_.emplace(record, offset);
  if (!is_new && known->second != offset) Complain("a record was acknowledged at two offsets");
  if (is_new) ++totals_.acknowledged;
  std::deque<Batch>& open = producers_[static_cast<size_t>(producer)].open;
  std::erase_if(open, [record](const Batch& batch) { return batch.record == record; });
}

void World::DeleteRecords() {
  const int id = truth_.leader.value();
  if (truth_.leader == kNoNode || !alive(id)) return;
  const uint64_t token = ++last_token_;
  node(id).waiting.emplace(token, [this](int16_t error, Offset offset) {
    if (error == 0) deleted_below_ = std::max(deleted_below_, offset);
  });
  Do(id, [&](Replica& replica, Effects* out) {
    const auto shown = static_cast<uint64_t>(replica.high_watermark() - replica.start());
    const Offset offset = replica.start() + static_cast<int64_t>(random_.Below(shown + 1));
    replica.DeleteRecords(now_, offset, token, now_ + absl::Milliseconds(300), out);
  });
}

}  // namespace quorate::partition
