#include "service/by_key/topic_client.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/by_key/all_partitions.h"
#include "service/by_key/key_router.h"
#include "service/client/call_errors.h"
#include "service/proposal_link.h"

namespace quorate::service {
namespace {

class TopicClient final : public ProposalClient {
 public:
  TopicClient(std::string topic, std::unique_ptr<KeyRouter> router)
      : topic_(std::move(topic)), router_(std::move(router)) {}
  ~TopicClient() override { Close(); }

  void Propose(std::string record, const ProposeOptions& options, ProposedDone done) override {
    if (!done) done = [](const absl::StatusOr<Proposed>&) {};
    if (!options.key.has_value() || options.expected_epoch.has_value()) {
      return CallBack(done, MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                                      "a proposal to a topic needs ProposeOptions::key, and takes no expected_epoch"));
    }
    router_->Call({.topic = topic_,
                   .key = *options.key,
                   .records = OneRecord(std::move(record)),
                   .timeout = options.timeout,
                   .frees_space = options.frees_space,
                   .done = WithRefusalAsError(std::move(done))});
  }

  void Read(std::string /*query*/, absl::Duration /*timeout*/, AnswerDone done) override {
    if (!done) return;
    CallBack(done, MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a topic is read with ReadByKey"));
  }

  void ReadByKey(absl::string_view key, absl::string_view query, absl::Duration timeout, AnswerDone done) override {
    KeyCall call{.topic = topic_, .key = std::string(key), .is_query = true, .timeout = timeout};
    call.records.emplace_back(query);
    call.done = [done = std::move(done)](absl::StatusOr<Proposed> result) mutable {
      if (done) std::move(done)(AsReadAnswer(std::move(result)));
    };
    router_->Call(std::move(call));
  }

  void ReadAllPartitions(absl::string_view query, absl::Duration timeout, PartitionReadsDone done) override {
    if (!done) done = [](const AllAnswers&) {};
    AskAllPartitions(*router_, {topic_, std::string(query), timeout, std::move(done)});
  }

  void Close() override { router_->Close(); }
  [[nodiscard]] Counters counters() const override { return router_->counters(); }

 private:
  void WriteRecords(std::optional<absl::string_view> key, std::vector<std::string> records, const WriteOptions& options,
                    ProposedDone done) override {
    if (!key.has_value()) {
      return CallBack(done, MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                                      "a topic is written with WriteByKey or WriteAllByKey"));
    }
    if (absl::Status bad = CheckFollowsLeader(options); !bad.ok()) return CallBack(done, std::move(bad));
    router_->Call({.topic = topic_,
                   .key = std::string(*key),
                   .records = std::move(records),
                   .timeout = options.timeout,
                   .frees_space = options.frees_space,
                   .host_version = options.host_version,
                   .done = std::move(done)});
  }

  const std::string topic_;
  const std::unique_ptr<KeyRouter> router_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ProposalClient>> NewTopicClient(const ProposalClientOptions& options, ClusterId cluster,
                                                               std::unique_ptr<RpcClient> rpc) {
  absl::StatusOr<std::unique_ptr<KeyRouter>> router = KeyRouter::Create({.clock = options.clock,
                                                                         .executors = options.executors,
                                                                         .rpc = std::move(rpc),
                                                                         .servers = options.servers,
                                                                         .cluster = cluster,
                                                                         .window = options.window,
                                                                         .window_bytes = options.window_bytes});
  if (!router.ok()) return router.status();
  return std::make_unique<TopicClient>(options.topic, *std::move(router));
}

}  // namespace quorate::service
