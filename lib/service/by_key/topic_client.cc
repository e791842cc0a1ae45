#include "service/by_key/topic_client.h"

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

  void Write(std::string /*record*/, const WriteOptions& /*options*/, WriteDone done) override {
    if (!done) return;
    CallBack(done, MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a topic is written with WriteByKey"));
  }

  void WriteByKey(absl::string_view key, std::string record, const WriteOptions& options, WriteDone done) override {
    if (absl::Status bad = CheckFollowsLeader(options); !bad.ok())
      return done ? CallBack(done, std::move(bad)) : void();
    KeyCall call{.topic = topic_,
                 .key = std::string(key),
                 .timeout = options.timeout,
                 .frees_space = options.frees_space,
                 .host_version = options.host_version,
                 .done = WithResultOrRefusal(std::move(done))};
    call.records.push_back(std::move(record));
    router_->Call(std::move(call));
  }

  void Propose(std::string record, const ProposeOptions& options, ProposedDone done) override {
    std::vector<std::string> records;
    records.push_back(std::move(record));
    ProposeAll(std::move(records), options, std::move(done));
  }

  void ProposeAll(std::vector<std::string> records, const ProposeOptions& options, ProposedDone done) override {
    if (!done) done = [](const absl::StatusOr<Proposed>&) {};
    if (!options.key.has_value() || options.expected_epoch.has_value()) {
      return CallBack(done, MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                                      "a proposal to a topic needs ProposeOptions::key, and takes no expected_epoch"));
    }
    router_->Call({.topic = topic_,
                   .key = *options.key,
                   .records = std::move(records),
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
