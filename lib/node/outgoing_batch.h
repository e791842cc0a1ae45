// File: node/outgoing_batch.h
//
// Records of one partition that a producer sends together: encoded as they come, compressed once, and sent as often as
// needed. The broker keeps the buffer that it is given, since it stores a batch in place, so each retry gets a copy.
//
// One thread at a time.
#ifndef QUORATE_NODE_OUTGOING_BATCH_H_
#define QUORATE_NODE_OUTGOING_BATCH_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "quorate/environment.h"
#include "quorate/producer.h"
#include "wire/batch_builder.h"
#include "wire/record_batch.h"

namespace quorate::node {

// The identity under which a producer writes to a partition (KIP-98). Without an id: not idempotent.
struct ProducerStamp {
  int64_t id = -1;
  int16_t epoch = -1;
  int32_t sequence = -1;  // of the next record
};

class OutgoingBatch {
 public:
  OutgoingBatch(wire::Compression compression, Instant deadline);

  // `bytes`: the record's charge against the producer's memory limit.
  void Add(const wire::NewRecord& record, size_t bytes, Producer::Done done);

  [[nodiscard]] int32_t count() const { return static_cast<int32_t>(done_.size()); }
  [[nodiscard]] size_t size() const { return packed_ == nullptr ? builder_.size() : size_; }  // before compression
  [[nodiscard]] size_t bytes() const { return bytes_; }
  [[nodiscard]] Instant deadline() const { return deadline_; }  // of its oldest record

  // The encoded batch for one attempt. Nothing can be added afterwards.
  std::shared_ptr<std::string> ForTry(const ProducerStamp& stamp);
  // The same records in batches of about `size` bytes, at least two if there are two records. This batch can't be used
  // afterwards.
  std::vector<std::shared_ptr<OutgoingBatch>> Split(size_t size);
  // The records' callbacks, in their order. Once.
  std::vector<Producer::Done>& done() { return done_; }

  int tries = 0;               // so far
  int backoffs = 0;            // between them, and before the first
  bool may_be_stored = false;  // by one of them

 private:
  const wire::Compression compression_;
  const Instant deadline_;
  wire::BatchBuilder builder_;
  size_t bytes_ = 0;
  std::vector<Producer::Done> done_;
  std::vector<size_t> sizes_;            // as counted, for Split
  std::shared_ptr<std::string> packed_;  // null before the first try
  size_t size_ = 0;                      // likewise 0
  wire::BatchHeader header_;             // of the last try, as it was sent
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_OUTGOING_BATCH_H_
