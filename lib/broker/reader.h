// File: broker/reader.h
//
// Somebody who reads from partitions of this node, a consumer or a follower: for as long as a fetch session (KIP-227)
// or, without one, for one request.
//
// It costs what there is to do, not what could be read: a partition that has nothing new is looked at once, and then
// waits at its host until it has. Those with something to say stand in a queue, from which a request takes what fits
// into its answer; the rest goes with the next one. What was answered goes to the end, so each gets its turn (K-F1).
//
// A request that finds too little waits, and ends when there is enough, at its deadline, or when the same reader asks
// again: then with nothing, since the new request was made without knowing the answer.
//
// Threads: a strand. Partitions are asked one after the other, because what one gives is what the next may not.
#ifndef QUORATE_BROKER_READER_H_
#define QUORATE_BROKER_READER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "base/response_budget.h"
#include "base/strand.h"
#include "broker/partition_table.h"
#include "broker/read_entry.h"
#include "broker/replicas.h"
#include "wire/messages/fetch.h"

namespace quorate::broker {

// Since when requests name topics by their ids, and say who asks in a structure of its own.
inline constexpr int16_t kFetchVersionWithTopicIds = 13;
inline constexpr int16_t kFetchVersionWithReplicaState = 15;

class Reader final : public ReadEntry::Owner, public std::enable_shared_from_this<Reader> {
 public:
  struct Question {
    int16_t version = 0;
    wire::FetchRequest request;
    std::string listener;
    Instant deadline;          // of the wait
    int32_t session_id = 0;    // for the answer; 0: the reader ends with it
    bool incremental = false;  // names what changed, and is answered so
    Answer<wire::FetchResponse> answer;
  };

  // `on_end`: the last partition was taken from the session, or too many of its questions wait.
  Reader(std::shared_ptr<HostContext> context, std::shared_ptr<PartitionTable> table, std::function<void()> on_end);

  void Ask(Question question);
  // Answers what waits, and leaves the partitions.
  void Close();
  // How many partitions it reads.
  [[nodiscard]] size_t size() const { return size_.load(std::memory_order_relaxed); }

 private:
  using Key = std::tuple<std::string, TopicId, int32_t>;  // as clients name it: without the id or without the name
  using EntryPtr = std::shared_ptr<ReadEntry>;
  using Budget = ReadEntry::Budget;

  template <typename F>
  void Enter(F task) {
    const std::shared_ptr<Reader> self = shared_from_this();
    strand_.Enter(std::move(task));
  }

  // ---- Questions ----
  void Begin(Question question);
  void TakeNames(wire::FetchRequest* request);
  void Turn();
  void Decide();
  [[nodiscard]] bool IsComplete() const;
  void ArmTimer();
  void GiveAnswer();
  Question EndQuestion();
  [[nodiscard]] wire::FetchResponse MakeResponse();

  // ---- Partitions ----
  void Queue(const EntryPtr& entry);
  // Null: there is none, or no room for what it has.
  EntryPtr TakeFromQueue();
  [[nodiscard]] Budget Left() const;
  void Read(const EntryPtr& entry);
  void OnRead(const EntryPtr& entry);
  void DropResult(ReadEntry* entry);
  // Null for followers, which are few, and whose progress producers wait for.
  [[nodiscard]] ResponseBudget* response_budget() const;

  // ---- For the entries ----
  [[nodiscard]] const HostContext& context() const override { return *context_; }
  [[nodiscard]] const ReadTerms& terms() const override { return terms_; }
  void OnEntryRead() override;
  void OnEntryWakes(const EntryPtr& entry) override;

  const std::shared_ptr<HostContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::function<void()> on_end_;
  std::atomic<size_t> size_{0};
  Strand strand_;

  // ---- On the strand ----
  absl::flat_hash_map<Key, EntryPtr> entries_;
  std::vector<EntryPtr> queue_;  // those before `queue_begin_` are spent
  size_t queue_begin_ = 0;
  std::optional<Question> question_;  // that is being answered
  std::vector<Question> next_;        // wait only for a partition that is just being read
  std::vector<EntryPtr> read_;        // for the question, in order
  uint64_t bytes_ = 0;                // of these
  uint64_t available_ = 0;            // the sum of their ReadEntry::available
  size_t full_ = 0;                   // of these, partitions that can add nothing more
  bool throttled_ = false;            // the response budget granted the current read less than the request allows
  ResponseBudget::Charge charge_;     // for `bytes_` and the current read
  size_t unknown_ = 0;                // of these, partitions that there aren't
  bool urgent_ = false;               // there is something to tell at once
  EntryPtr busy_;                     // a host has it; null: none
  bool closed_ = false;
  uint64_t number_ = 0;           // of the question
  std::shared_ptr<Reader> self_;  // while there is one: nobody else may hold who waits
  Executor::TimerId timer_ = Executor::kNoTimer;
  ReadTerms terms_;  // of the question; change only while no entry is busy
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_READER_H_
