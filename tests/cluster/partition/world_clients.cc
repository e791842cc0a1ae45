#include "cluster/partition/world_clients.h"

#include <deque>

#include "absl/time/time.h"

namespace quorate::partition {
namespace {

constexpr size_t kInFlightMax = 5;
constexpr absl::Duration kRetryAfter = absl::Milliseconds(60);

}  // namespace

void WorldClients::Produce(int producer) {
  Producer& self = producers_[static_cast<size_t>(producer)];
  // The leader remembers only a producer's last five batches when it checks for duplicates. So, like a real client, the
  // producer stays within five batches of its oldest unacknowledged batch.
  if (!self.open.empty() && self.batches - self.open.front().number >= kInFlightMax) return;
  // The producer sends batch 2 only after batch 1 is acknowledged. Otherwise, this could happen:
  // 1. Batch 2 overtakes batch 1. Unlike a real connection, the simulated network reorders messages.
  // 2. The leader accepts batch 2. On a non-empty partition, an unknown producer may start at any sequence (K-I5).
  // 3. The leader rejects batch 1 as out of order, on every retry.
  //
  // Deleting records can make the leader forget the producer. The same steps could then happen with any two batches.
  // So if the option `deletes_records` is set, the producer always sends one batch at a time.
  if ((self.batches == 1 || stage_.options.deletes_records) && !self.open.empty()) return;
  Batch batch;
  batch.number = self.batches++;
  batch.record = ++last_record_;
  batch.info.last_delta = static_cast<int32_t>(stage_.random.Below(3));
  batch.info.producer_id = producer;
  batch.info.producer_epoch = 0;
  batch.info.first_sequence = self.next_sequence;
  referee_.OnProduced(batch.record, producer, self.next_sequence);
  self.next_sequence = SequenceAfter(self.next_sequence, batch.info.last_delta + 1);
  self.open.push_back(batch);
  SendOpen(producer);
}

void WorldClients::SendOpen(int producer) {
  for (Batch& batch : producers_[static_cast<size_t>(producer)].open) {
    if (batch.on_its_way) continue;
    batch.on_its_way = true;
    // Sometimes pick a random broker, as a client with stale metadata does.
    const int to = controller_.truth().leader == kNoNode || stage_.random.Below(8) == 0
                       ? static_cast<int>(1 + stage_.random.Below(static_cast<uint64_t>(stage_.options.replicas)))
                       : controller_.truth().leader.value();
    const int copies = stage_.random.Below(20) == 0 ? 2 : 1;  // sometimes send a duplicate, which may arrive late
    for (int i = 0; i < copies; ++i)
      stage_.Send(0, to, [=, this](WorldNode&) { OnProduceRequest(to, producer, batch); });
    stage_.After(kRetryAfter, [=, this, record = batch.record] {
      for (Batch& open : producers_[static_cast<size_t>(producer)].open) {
        if (open.record == record) open.on_its_way = false;
      }
      SendOpen(producer);
    });
  }
}

void WorldClients::OnProduceRequest(int id, int producer, const Batch& batch) {
  WorldNode& self = stage_.node(id);
  if (self.in_the_past) return;
  const uint64_t token = ++stage_.last_token;
  const auto answer = [=, this](int16_t error, Offset offset) {
    stage_.Send(id, 0, [](WorldNode&) {});  // only advances the random generator
    stage_.After(stage_.Below(stage_.options.delay_max),
                 [=, this] { OnProduceAnswer(producer, batch.record, error, offset); });
  };
  self.waiting.emplace(token, answer);
  partition::Write write;
  write.token = token;
  write.acks = -1;
  write.deadline = stage_.now() + absl::Milliseconds(300);
  Effects effects;
  const Admission admission = self.replica->Append(stage_.now(), batch.info, write, &effects);
  if (admission.error != 0) {
    self.waiting.erase(token);
    answer(admission.error, admission.base);
  } else if (admission.append) {
    StoredBatch stored{batch.info, batch.record};
    stored.info.base = admission.base;
    stored.info.leader_epoch = self.replica->assignment().leader_epoch;
    brokers_.Write(id, {stored});
  } else {
    ++stage_.totals.duplicates;
  }
  brokers_.Carry(id, effects);
  referee_.Check(id);
}

void WorldClients::OnProduceAnswer(int producer, int64_t record, int16_t error, Offset offset) {
  if (error != 0) return;  // the batch is retried later
  referee_.OnAcknowledged(record, offset);
  std::deque<Batch>& open = producers_[static_cast<size_t>(producer)].open;
  std::erase_if(open, [record](const Batch& batch) { return batch.record == record; });
}

void WorldClients::DeleteRecords() {
  const int id = controller_.truth().leader.value();
  if (controller_.truth().leader == kNoNode || !stage_.alive(id)) return;
  const uint64_t token = ++stage_.last_token;
  stage_.node(id).waiting.emplace(token, [this, id](int16_t error, Offset offset) {
    if (error == 0) referee_.OnDeleted(stage_.node(id).replica->assignment().leader_epoch, offset);
  });
  brokers_.Do(id, [&](Replica& replica, Effects* out) {
    const auto shown = static_cast<uint64_t>(replica.high_watermark() - replica.start());
    const Offset offset = replica.start() + static_cast<int64_t>(stage_.random.Below(shown + 1));
    replica.DeleteRecords(stage_.now(), offset, token, stage_.now() + absl::Milliseconds(300), out);
  });
}

size_t WorldClients::Unacknowledged() const {
  size_t batches = 0;
  for (const Producer& producer : producers_) batches += producer.open.size();
  return batches;
}

}  // namespace quorate::partition
