// Checks the guarantees of transactions. The checker knows every transaction that was begun, and reads the output
// partitions like a read_committed consumer.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_TRANSACTION_LEDGER_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_TRANSACTION_LEDGER_H_

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "simulator/cluster/ledger.h"
#include "simulator/cluster/unmarked_batches.h"
#include "wire/messages/fetch.h"

namespace quorate::cluster_simulator {

struct NamedPartition {
  const char* topic;
  int32_t index;
};
inline constexpr std::array<NamedPartition, 3> kOutputs = {
    {{kOutputTopic, 0}, {kOutputTopic, 1}, {kCompactedTopic, 0}}};
// The key and the value of each non-transactional record in these partitions.
inline constexpr char kPlainRecord[] = "plain";

// One transaction of a consume-transform-produce loop (transaction_loops.h). It consumes one input offset, writes one
// record to each of its output partitions, and commits the next input offset.
struct SentTransaction {
  size_t number = 0;
  std::string loop;  // the loop's transactional id, which is also its group id
  int64_t input = 0;
  std::vector<size_t> outputs = {};  // indexes of kOutputs
  bool commit_requested = false;
  bool fenced = false;     // a newer producer took over the transactional id before the commit request
  bool committed = false;  // the commit was acknowledged, or its records were read
  bool aborted = false;    // the abort was acknowledged
};

class TransactionLedger {
 public:
  TransactionLedger(Cluster* cluster, UnmarkedBatches* batches) : cluster_(cluster), batches_(batches) {}

  void OnProducerId(const std::string& loop, int64_t producer_id) { batches_->OnProducerId(loop, producer_id); }
  SentTransaction* Begin(const std::string& loop, int64_t input, std::vector<size_t> outputs);
  void OnEnded(SentTransaction* transaction, bool committed);
  // Returns the leader's id, or 0 if the partition has no leader or doesn't exist.
  int LeaderOf(NamedPartition partition);

  // Whether faults have destroyed a batch that the loop's next transactions depend on.
  [[nodiscard]] bool IsExcused(const std::string& loop) const { return batches_->FirstExcused(loop) != SIZE_MAX; }
  // Reports nothing if the transaction depends on a destroyed batch.
  void Violate(const SentTransaction& transaction, const std::string& property, const std::string& detail);

  void Poll(size_t output);
  void Rewind(size_t output);
  // UnstableOutput and PartialTransaction check the records that were read since the last Rewind. Each returns a
  // description of a problem, or "" if there is none.
  [[nodiscard]] std::string UnstableOutput() const;
  // `committed_offset` is the input offset that the loop's group has committed after all of the loop's transactions
  // have ended. It is nullopt for an excused loop.
  [[nodiscard]] std::string PartialTransaction(const std::string& loop, std::optional<int64_t> committed_offset) const;

 private:
  struct Reader {
    int64_t position = 0;
    int64_t high_watermark = -1;
    bool in_flight = false;
    uint64_t generation = 0;
    std::map<size_t, int64_t> offsets = {};  // the offset of each transaction's record, by transaction number
  };

  void OnFetched(size_t output, const wire::FetchResponse::PartitionData& data);
  void OnRecord(size_t output, int64_t offset, absl::string_view value);

  Cluster* const cluster_;
  UnmarkedBatches* const batches_;
  std::deque<SentTransaction> transactions_;
  std::array<Reader, kOutputs.size()> readers_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_TRANSACTION_LEDGER_H_
