#include "quorate/node.h"

#include "entry_point.h"
#include "ledger.h"
#include "quorate/producer.h"

namespace quorate::entry_points {
namespace {

struct FaultyPublisher final : MetadataPublisher {
  void OnMetadata(const MetadataImagePtr&, const MetadataDelta&) override { Pass("leadership"); }
};

// A Kafka topic takes the place of the state machines.
class NodeEntry final : public EntryPoint {
 public:
  absl::Status Open(const Settings& settings) override {
    partitions_ = settings.Number("partitions");
    std::vector<std::string> warnings;
    absl::StatusOr<NodeOptions> options = ParseServerProperties(settings.Text("properties"), "settings", {}, &warnings);
    if (!options.ok()) return options.status();
    options->format_if_empty = NodeFormat{.cluster_id = kClusterName};
    if (!settings.Has("never_founds")) options->founding = Founding::kAll;
    auto node = Node::Create(
        *options,
        {.files = FaultyFiles(), .log_sink = FaultyLog(), .on_fault = [](const absl::Status&) { Pass("on_fault"); }});
    if (!node.ok()) return node.status();
    node_ = *std::move(node);
    node_->AddPublisher(std::make_shared<FaultyPublisher>());
    // The default of two minutes would hide an outage.
    auto producer = Producer::Create(node_.get(), {.delivery_timeout = kCallTimeout});
    if (!producer.ok()) return producer.status();
    producer_ = *std::move(producer);
    auto consumer = Consumer::Create(node_.get(), {});
    if (!consumer.ok()) return consumer.status();
    consumer_ = *std::move(consumer);
    return node_->Start();
  }
  absl::Status Create() override {
    if (Leader(0) != kNoNode) return absl::OkStatus();
    const NewTopic topic{kTopic, partitions_, 3, {}, {{"min.insync.replicas", "2"}}};
    const auto created = Await<absl::StatusOr<std::vector<TopicResult>>>(
        [&](auto done) { node_->CreateTopics({topic}, /*validate_only=*/false, kCallTimeout, done); });
    return created.ok() ? created->front().status : created.status();
  }
  absl::Status WaitUntilReady(absl::Duration timeout) override { return node_->WaitUntilBrokerRunning(timeout); }
  absl::Status WaitUntilInSync(absl::Duration timeout) override { return node_->WaitUntilInSync(timeout); }
  absl::Status Shutdown() override { return node_->Shutdown(kCallTimeout); }
  void Write(int partition, std::string record, AnswerDone done) override {
    std::string word;
    AppendFirstWord(record, &word);
    producer_->Send({.topic = kTopic, .partition = partition, .value = record},
                    [word, done = std::move(done)](const absl::StatusOr<RecordPosition>& stored) mutable {
                      std::move(done)(stored.ok() ? Answer(word) : stored.status());
                    });
  }
  Answer Read(int partition, const std::string&) override {
    std::string words;
    for (ReadFrom from = ReadFrom::Beginning();;) {
      const auto fetched = Await<absl::StatusOr<FetchedRecords>>([&](auto done) {
        consumer_->Read({kTopic, partition}, from, {}, done);
      });
      if (!fetched.ok()) return fetched.status();
      for (const ConsumerRecord& record : fetched->records) AppendFirstWord(*record.value, &words);
      if (fetched->next >= fetched->high_watermark) return words;
      from = ReadFrom::At(fetched->next);
    }
  }
  NodeId Leader(int partition) override { return LeaderIn(*node_->image(), partition); }

 private:
  int partitions_ = 0;
  std::unique_ptr<Node> node_;
  std::unique_ptr<Producer> producer_;
  std::unique_ptr<Consumer> consumer_;
};

}  // namespace

std::unique_ptr<EntryPoint> NewNode() { return std::make_unique<NodeEntry>(); }

}  // namespace quorate::entry_points
