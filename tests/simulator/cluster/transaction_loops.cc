#include "simulator/cluster/transaction_loops.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "broker/batches/batch_builder.h"
#include "simulator/cluster/admin.h"
#include "simulator/cluster/events.h"
#include "wire/errors.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/produce.h"
#include "wire/messages/transactions.h"

namespace quorate::cluster_simulator {

namespace {

constexpr absl::Duration kStepTimeout = absl::Milliseconds(600);
constexpr int32_t kTransactionTimeoutMs = 3000;
constexpr NamedPartition kTransactionLog{kTransactionsTopic, 0};
constexpr NamedPartition kGroupLog{kOffsetsTopic, 0};

wire::OffsetFetchRequest StableOffsetRequest(const std::string& group) {
  wire::OffsetFetchRequest request;
  request.group_id = group;
  request.topics = std::vector<wire::OffsetFetchRequest::Topic>{{kPermanentTopic, {0}}};
  request.require_stable = true;
  return request;
}

// The inputs are counted, and aren't records of the partition. A lossy election there takes the offset back to its
// winner's end, but the commit's metadata still has the count.
std::optional<int64_t> StableOffsetIn(const wire::OffsetFetchResponse& response, const MetadataImage& image) {
  if (response.error_code != wire::kNone) return std::nullopt;
  const wire::OffsetFetchResponse::Partition& found = response.topics.at(0).partitions.at(0);
  if (found.error_code != wire::kNone) return std::nullopt;
  const std::optional<TopicInfo> topic = image.FindTopic(kPermanentTopic);
  const bool was_cut = topic.has_value() && image.LastLossyEpoch({topic->id, 0}) >= 0;
  if (int64_t count = 0; was_cut && absl::SimpleAtoi(found.metadata.value_or(""), &count)) return count;
  return std::max<int64_t>(found.committed_offset, 0);
}

}  // namespace

// One incarnation of the process that runs a consume-transform-produce loop. The process retries each step until the
// step succeeds. A non-retriable error kills the process.
class TransactionLoops::Process {
 public:
  Process(TransactionLoops* loops, Loop* loop) : loops_(*loops), ledger_(loops->ledger_), loop_(*loop) {}

  void Kill() { dead_ = true; }
  [[nodiscard]] bool dead() const { return dead_; }
  [[nodiscard]] bool Runs(const Loop& loop) const { return &loop == &loop_; }

  void Poll() {
    if (dead_ || in_flight_) return;
    switch (step_) {
      case Step::kInit:
        return Init();
      case Step::kConsume:
        return Consume();
      case Step::kBegin:
        return Begin();
      case Step::kAddPartitions:
        return AddPartitions();
      case Step::kProduce:
        return Produce();
      case Step::kAddOffsets:
        return AddOffsets();
      case Step::kCommitOffset:
        return CommitOffset();
      case Step::kEnd:
        return End();
    }
  }

 private:
  enum class Step : uint8_t { kInit, kConsume, kBegin, kAddPartitions, kProduce, kAddOffsets, kCommitOffset, kEnd };

  bool OneIn(uint64_t cases) { return loops_.random_.Below(cases) == 0; }

  // After a recovery, the transactional id gets a higher producer id, whose epochs start over.
  [[nodiscard]] std::pair<int64_t, int16_t> Generation() const { return {producer_id_, epoch_}; }

  void GoTo(Step step) {
    step_ = step;
    Poll();
  }

  template <typename Response, typename Request, typename Done>
  void Send(NamedPartition to, const Request& request, int16_t version, Done done) {
    const int broker = ledger_.LeaderOf(to);
    if (broker == 0) return;
    in_flight_ = true;
    loops_.cluster_->Send<Response>(broker, request, version, kStepTimeout, [this, done](const Response* response) {
      in_flight_ = false;
      if (response != nullptr && !dead_) done(*response);
    });
  }

  // Sends a request and ignores the response, which may arrive during a later step. `bytes` keeps the request's records
  // alive until the response arrives.
  template <typename Response, typename Request>
  void SendAndForget(NamedPartition to, const Request& request, int16_t version, const std::shared_ptr<void>& bytes) {
    const int broker = ledger_.LeaderOf(to);
    if (broker != 0)
      loops_.cluster_->Send<Response>(broker, request, version, kStepTimeout, [bytes](const Response*) {});
  }

  template <typename Response, typename Request>
  void SendLate(NamedPartition to, const Request& request, int16_t version, std::shared_ptr<void> bytes = nullptr) {
    loops_.cluster_->report().Count("late transactional requests");
    const absl::Duration delay = absl::Milliseconds(Pick(loops_.random_, {0, 2, 20, 300, 1500}));
    loops_.cluster_->scheduler().After(
        delay, [this, to, request, version, bytes] { SendAndForget<Response>(to, request, version, bytes); });
  }

  bool Succeeded(const char* what, int16_t error) {
    loops_.cluster_->report().Trace(absl::StrCat(loop_.name, " epoch=", epoch_, " ", what, " transaction=",
                                                 transaction_ == nullptr ? 0 : transaction_->number, " error=", error));
    const bool is_fenced = error == wire::kProducerFenced || error == wire::kInvalidProducerEpoch;
    if (is_fenced) loops_.cluster_->report().Count("producers fenced");
    dead_ = is_fenced || error == wire::kInvalidProducerIdMapping || error == wire::kInvalidTxnState ||
            error == wire::kTransactionAbortable || error == wire::kOutOfOrderSequenceNumber;
    if (error == wire::kOutOfOrderSequenceNumber)
      ledger_.Violate(*transaction_, "in-sequence",
                      loop_.name + " unexpectedly got OUT_OF_ORDER_SEQUENCE_NUMBER for a batch");
    return error == wire::kNone;
  }

  void Init() {
    if (!loops_.cluster_->image().FindTopic(kTransactionsTopic).has_value()) {
      wire::FindCoordinatorRequest request;  // creates the topic
      request.key = loop_.name;
      request.key_type = 1;
      return Send<wire::FindCoordinatorResponse>(kGroupLog, request, 3, [](const auto&) {});
    }
    Send<wire::InitProducerIdResponse>(kTransactionLog, wire::InitProducerIdRequest{loop_.name, kTransactionTimeoutMs},
                                       4, [this](const wire::InitProducerIdResponse& response) {
                                         if (!Succeeded("init", response.error_code)) return;
                                         producer_id_ = response.producer_id;
                                         epoch_ = response.producer_epoch;
                                         ledger_.OnProducerId(loop_.name, producer_id_);
                                         loop_.newest_epoch = std::max(loop_.newest_epoch, Generation());
                                         GoTo(Step::kConsume);
                                       });
  }

  void Consume() {
    Send<wire::OffsetFetchResponse>(
        kGroupLog, StableOffsetRequest(loop_.name), 7, [this](const wire::OffsetFetchResponse& response) {
          const std::optional<int64_t> offset = StableOffsetIn(response, loops_.cluster_->image());
          if (!offset.has_value()) return;
          input_ = *offset;
          GoTo(Step::kBegin);
        });
  }

  void Begin() {
    const size_t first = loops_.random_.Below(kOutputs.size());
    transaction_ = ledger_.Begin(loop_.name, input_, {first, (first + 1) % kOutputs.size()});
    produced_ = 0;
    commits_ = !OneIn(loops_.awaits_stale_markers() ? 2 : 4);
    GoTo(loop_.bumps_epochs ? Step::kProduce : Step::kAddPartitions);
  }

  void AddPartitions() {
    const NamedPartition output = kOutputs[transaction_->outputs[produced_]];
    const wire::AddPartitionsToTxnRequest request{
        {}, loop_.name, producer_id_, epoch_, {{output.topic, {output.index}}}};
    Send<wire::AddPartitionsToTxnResponse>(
        kTransactionLog, request, 3, [this](const wire::AddPartitionsToTxnResponse& response) {
          const auto& result = response.results_by_topic_v3_and_below.at(0).results_by_partition.at(0);
          if (Succeeded("add", result.partition_error_code)) GoTo(Step::kProduce);
        });
  }

  void Produce() {
    const size_t index = transaction_->outputs[produced_];
    const NamedPartition output = kOutputs[index];
    const std::string number = absl::StrCat(transaction_->number);
    wire::BatchBuilder builder({.producer_id = producer_id_,
                                .producer_epoch = epoch_,
                                .base_sequence = sequences_[index],
                                .transactional = true});
    // Each transaction has its own key, so compaction removes only aborted records and their markers.
    builder.Add({absl::ToUnixMillis(loops_.cluster_->scheduler().WallNow()) - 1000, number, number});
    const auto batch = std::make_shared<std::string>(builder.Build());
    wire::ProduceRequest request;
    request.transactional_id = loop_.name;
    request.acks = -1;
    request.timeout_ms = 500;
    request.topic_data = {{output.topic, Uuid(), {{output.index, *batch}}}};
    const int16_t version = loop_.bumps_epochs ? 12 : 11;
    if (OneIn(8)) SendLate<wire::ProduceResponse>(output, request, version, batch);
    if (OneIn(10) && !loops_.awaits_stale_markers()) {
      // Abort while the batch is in flight. Under the protocol before KIP-890, the batch could arrive late and become
      // part of the next transaction. To prevent that, a producer on the old protocol requests a new producer epoch.
      commits_ = false;
      needs_new_epoch_ = !loop_.bumps_epochs;
      step_ = Step::kEnd;
      if (OneIn(2)) {
        SendLate<wire::ProduceResponse>(output, request, version, batch);
        return Poll();
      }
      // The partition leader asks the coordinator to verify the batch. Delay that request, so that the abort marker
      // reaches the leader before the coordinator's response does.
      loops_.delays_next_verification_ = true;
      return SendAndForget<wire::ProduceResponse>(output, request, version, batch);
    }
    Send<wire::ProduceResponse>(output, request, version, [this, index](const wire::ProduceResponse& response) {
      if (!Succeeded("produce", response.responses.at(0).partition_responses.at(0).error_code)) return;
      ++sequences_[index];
      if (++produced_ < transaction_->outputs.size())
        return GoTo(loop_.bumps_epochs ? Step::kProduce : Step::kAddPartitions);
      GoTo(loop_.bumps_epochs ? Step::kCommitOffset : Step::kAddOffsets);
    });
  }

  void AddOffsets() {
    Send<wire::AddOffsetsToTxnResponse>(kTransactionLog,
                                        wire::AddOffsetsToTxnRequest{loop_.name, producer_id_, epoch_, loop_.name}, 3,
                                        [this](const wire::AddOffsetsToTxnResponse& response) {
                                          if (Succeeded("add offsets", response.error_code)) GoTo(Step::kCommitOffset);
                                        });
  }

  void CommitOffset() {
    wire::TxnOffsetCommitRequest request;
    request.transactional_id = request.group_id = loop_.name;
    request.producer_id = producer_id_;
    request.producer_epoch = epoch_;
    request.topics = {{kPermanentTopic, Uuid(), {{0, input_ + 1, -1, absl::StrCat(input_ + 1)}}}};
    const int16_t version = loop_.bumps_epochs ? 5 : 4;
    if (loop_.bumps_epochs && OneIn(8)) SendLate<wire::TxnOffsetCommitResponse>(kGroupLog, request, version);
    Send<wire::TxnOffsetCommitResponse>(
        kGroupLog, request, version, [this](const wire::TxnOffsetCommitResponse& response) {
          if (!Succeeded("commit offset", response.topics.at(0).partitions.at(0).error_code)) return;
          step_ = Step::kEnd;
          const bool stays_open = OneIn(3) || loops_.awaits_stale_markers();
          if (!stays_open) Poll();
        });
  }

  void End() {
    if (commits_ && !std::exchange(transaction_->commit_requested, true))
      transaction_->fenced = Generation() < loop_.newest_epoch;
    const wire::EndTxnRequest request{loop_.name, producer_id_, epoch_, commits_};
    const int16_t version = loop_.bumps_epochs ? 5 : 4;
    if (loop_.bumps_epochs && OneIn(4)) SendLate<wire::EndTxnResponse>(kTransactionLog, request, version);
    Send<wire::EndTxnResponse>(kTransactionLog, request, version, [this](const wire::EndTxnResponse& response) {
      if (!Succeeded(commits_ ? "commit" : "abort", response.error_code)) return;
      ledger_.OnEnded(transaction_, commits_);
      if (needs_new_epoch_) return Kill();
      if (loop_.bumps_epochs) {
        producer_id_ = response.producer_id;
        epoch_ = response.producer_epoch;
        sequences_ = {};
      }
      input_ += commits_ ? 1 : 0;
      step_ = commits_ ? Step::kBegin : Step::kConsume;
      if (OneIn(3)) Poll();  // the next transaction races with the markers of the transaction that just ended
    });
  }

  TransactionLoops& loops_;
  TransactionLedger& ledger_;
  Loop& loop_;
  Step step_ = Step::kInit;
  bool in_flight_ = false;
  bool dead_ = false;
  int64_t producer_id_ = -1;
  int16_t epoch_ = -1;
  std::array<int32_t, kOutputs.size()> sequences_ = {};
  int64_t input_ = 0;
  SentTransaction* transaction_ = nullptr;
  size_t produced_ = 0;  // how many of the transaction's output partitions have been written to
  bool commits_ = false;
  bool needs_new_epoch_ = false;
};

TransactionLoops::TransactionLoops(Cluster* cluster, Ledger* ledger, UnmarkedBatches* batches)
    : cluster_(cluster),
      records_(ledger),
      ledger_(cluster, batches),
      random_(cluster->plan().seed ^ 0x7478),
      loops_{{"old-protocol", false}, {"new-protocol", true}} {}

TransactionLoops::~TransactionLoops() = default;

void TransactionLoops::Start() {
  Admin admin(cluster_, records_);
  const auto replicas = static_cast<int16_t>(cluster_->plan().brokers());
  const Admin::Setting two_copies("min.insync.replicas", replicas > 1 ? "2" : "1");
  admin.Configure(kOffsetsTopic, {two_copies});
  admin.CreateTopic(kOutputTopic, 2, replicas, random_, {two_copies});
  admin.CreateTopic(kCompactedTopic, 1, replicas, random_,
                    {two_copies,
                     {"cleanup.policy", "compact"},
                     {"delete.retention.ms", "1"},
                     {"min.cleanable.dirty.ratio", "0"},
                     {"segment.ms", "300"}});
  cluster_->network().DelayCalls([this](wire::ApiKey api) {
    if (api == wire::ApiKey::kAddPartitionsToTxn && std::exchange(delays_next_verification_, false)) {
      return absl::Milliseconds(400);
    }
    const bool is_slow = (api == wire::ApiKey::kAddPartitionsToTxn || api == wire::ApiKey::kWriteTxnMarkers) &&
                         running_ && random_.Below(8) == 0;
    return absl::Milliseconds(is_slow ? Pick(random_, {20, 100, 400}) : 0);
  });
  running_ = true;
}

bool TransactionLoops::HasExcusedLoop() const {
  return std::ranges::any_of(loops_, [this](const Loop& loop) { return ledger_.IsExcused(loop.name); });
}

void TransactionLoops::ReplaceExcusedLoops() {
  for (auto next = loops_.begin(); next != loops_.end();) {
    const auto loop = next++;
    if (!ledger_.IsExcused(loop->name)) continue;
    cluster_->report().Count("transactional loops replaced");
    for (const std::unique_ptr<Process>& process : processes_) {
      if (process->Runs(*loop)) process->Kill();
    }
    const char* protocol = loop->bumps_epochs ? "new-protocol-" : "old-protocol-";
    loops_.insert(loop, {absl::StrCat(protocol, former_loops_.size() + 1), loop->bumps_epochs});
    former_loops_.splice(former_loops_.end(), loops_, loop);
    Rewind();
  }
}

void TransactionLoops::Tick() {
  if (!running_) return;
  ReplaceExcusedLoops();
  for (Loop& loop : loops_) {
    const bool is_dead = loop.newest == nullptr || loop.newest->dead();
    if (random_.Below(is_dead ? 4 : 80) != 0 || (!is_dead && awaits_stale_markers())) continue;
    if (!is_dead && random_.Below(2) == 0) loop.newest->Kill();
    loop.newest = processes_.emplace_back(std::make_unique<Process>(this, &loop)).get();
  }
  for (const std::unique_ptr<Process>& process : processes_) {
    if (!process->dead() && random_.Below(4) == 0) process->Poll();
  }
  for (size_t output = 0; output < kOutputs.size(); ++output) {
    if (random_.Below(150) == 0) ledger_.Rewind(output);
    if (random_.Below(10) == 0) ledger_.Poll(output);
    if (random_.Below(12) == 0) SendPlainRecord(kOutputs[output]);
  }
}

// Sends a non-transactional record with acks=1. A leader that is cut off from its followers still accepts such a
// record, and must later truncate it.
void TransactionLoops::SendPlainRecord(NamedPartition output) {
  const int leader = ledger_.LeaderOf(output);
  if (leader == 0) return;
  wire::BatchBuilder builder(wire::BatchBuilder::Options{});
  builder.Add({absl::ToUnixMillis(cluster_->scheduler().WallNow()) - 1000, kPlainRecord, kPlainRecord});
  const auto batch = std::make_shared<std::string>(builder.Build());
  wire::ProduceRequest request;
  request.acks = 1;
  request.timeout_ms = 500;
  request.topic_data = {{output.topic, Uuid(), {{output.index, *batch}}}};
  cluster_->Send<wire::ProduceResponse>(leader, request, 12, kStepTimeout, [batch](const wire::ProduceResponse*) {});
}

void TransactionLoops::Stop() {
  running_ = false;
  for (const std::unique_ptr<Process>& process : processes_) process->Kill();
}

void TransactionLoops::Rewind() {
  for (size_t output = 0; output < kOutputs.size(); ++output) ledger_.Rewind(output);
}

std::string TransactionLoops::OpenTransaction() {
  ReplaceExcusedLoops();
  if (!cluster_->image().FindTopic(kTransactionsTopic).has_value()) return "";
  const int coordinator = ledger_.LeaderOf(kTransactionLog);
  for (Loop& loop : loops_) {
    if (loop.state == "Empty" || absl::StartsWith(loop.state, "Complete")) continue;
    if (coordinator != 0 && !std::exchange(loop.in_flight, true)) {
      const auto on_response = [&loop](const wire::DescribeTransactionsResponse* response) {
        loop.in_flight = false;
        if (response == nullptr) return;
        const auto& found = response->transaction_states.at(0);
        if (found.error_code == wire::kTransactionalIdNotFound) loop.state = "Empty";
        if (found.error_code == wire::kNone) loop.state = found.transaction_state;
      };
      const wire::DescribeTransactionsRequest request{{loop.name}};
      cluster_->Send<wire::DescribeTransactionsResponse>(coordinator, request, 0, kStepTimeout, on_response);
    }
    return absl::StrCat("the transaction of ", loop.name, " is still in state ", loop.state);
  }
  return "";
}

std::string TransactionLoops::UnstableOffset() {
  for (size_t output = 0; output < kOutputs.size(); ++output) ledger_.Poll(output);
  const int coordinator = ledger_.LeaderOf(kGroupLog);
  for (Loop& loop : loops_) {
    if (loop.committed_offset.has_value()) continue;
    if (coordinator != 0 && !std::exchange(loop.in_flight, true)) {
      cluster_->Send<wire::OffsetFetchResponse>(coordinator, StableOffsetRequest(loop.name), 7, kStepTimeout,
                                                [this, &loop](const wire::OffsetFetchResponse* response) {
                                                  loop.in_flight = false;
                                                  if (response != nullptr)
                                                    loop.committed_offset =
                                                        StableOffsetIn(*response, cluster_->image());
                                                });
    }
    return absl::StrCat("group ", loop.name, " still has no stable committed offset");
  }
  return ledger_.UnstableOutput();
}

std::string TransactionLoops::PartialTransaction() {
  std::string problem = UnstableOffset();
  for (const Loop& loop : loops_) {
    if (problem.empty()) problem = ledger_.PartialTransaction(loop.name, loop.committed_offset);
  }
  for (const Loop& loop : former_loops_) {
    if (problem.empty()) problem = ledger_.PartialTransaction(loop.name, std::nullopt);
  }
  return problem;
}

}  // namespace quorate::cluster_simulator
