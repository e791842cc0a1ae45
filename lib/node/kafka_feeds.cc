#include "node/kafka_feeds.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/client/consumer_offsets.h"
#include "quorate/kafka_errors.h"
#include "quorate/producer.h"

namespace quorate::node {
namespace {

constexpr absl::Duration kFeedRequestTimeout = absl::Seconds(10);
// Consumers wait so long behind a transaction of a partition that has gone for good.
constexpr absl::Duration kFeedTransactionTimeout = absl::Seconds(30);

bool IsFaultOfRecord(const absl::Status& error) {
  const int16_t code = KafkaErrorOf(error);
  return code == kafka_errors::kMessageTooLarge || code == kafka_errors::kRecordListTooLarge ||
         code == kafka_errors::kInvalidRecord;
}

class KafkaFeed final : public raft_topics::Feed {
 public:
  KafkaFeed(std::shared_ptr<client::LocalNode> node, raft_topics::Feeds::Stream stream,
            std::shared_ptr<StoppableExecutor> lane)
      : node_(std::move(node)), stream_(std::move(stream)), lane_(std::move(lane)) {}

  void Append(uint64_t after, std::vector<quorum::MessagePtr> messages, Done done) override {
    after_ = after;
    messages_ = std::move(messages);
    done_ = std::move(done);
    if (producer_ == nullptr) {
      auto made = client::NewProducer(node_, {.delivery_timeout = kFeedRequestTimeout,
                                              .transactional_id = stream_.name,
                                              .transaction_timeout = kFeedTransactionTimeout});
      if (!made.ok()) return OnLane(&KafkaFeed::Fail)(made.status());
      producer_ = *std::move(made);
    }
    // The node shows its metadata only once it has a client.
    if (absl::Status gone = CheckTopic(); !gone.ok()) return OnLane(&KafkaFeed::Fail)(gone);
    producer_->BeginTransaction(OnLane(&KafkaFeed::OnBegun));
  }

 private:
  // The step is dropped once its producer is.
  template <typename Result>
  std::function<void(const Result&)> OnLane(void (KafkaFeed::*step)(const Result&)) {
    return [this, step, lane = lane_, life = std::weak_ptr(life_)](const Result& result) {
      lane->Post([this, step, life, result] {
        if (!life.expired()) (this->*step)(result);
      });
    };
  }

  // The producer finds a topic by its name, in the same metadata. A namesake gets its messages from another stream, and
  // would have them twice.
  [[nodiscard]] absl::Status CheckTopic() const {
    const std::optional<client::NodeView> view = node_->View();
    if (view.has_value() && view->image->FindTopic(stream_.topic_id).has_value()) return absl::OkStatus();
    return absl::NotFoundError("the topic doesn't exist");
  }

  void OnBegun(const absl::Status& begun) {
    if (!begun.ok()) return Fail(begun);
    if (position_.has_value()) return Write();
    ConsumerOptions group;
    group.group_id = stream_.name;
    group.commit_timeout = kFeedRequestTimeout;
    client::FetchCommitted(node_, group, {{stream_.topic, 0}}, OnLane(&KafkaFeed::OnPosition));
  }

  void OnPosition(const absl::StatusOr<client::EpochPositions>& committed) {
    if (!committed.ok()) return Fail(committed.status());
    position_ = static_cast<uint64_t>(std::max<int64_t>(committed->front().offset.value(), 0));
    Write();
  }

  // The position is below `after_` if the stream has a new name, or has passed over a dead letter.
  void Write() {
    if (*position_ > after_) return producer_->CommitTransaction({}, OnLane(&KafkaFeed::OnCommitted));
    const auto on_stored = OnLane(&KafkaFeed::OnStored);
    unstored_ = messages_.size();
    failure_ = absl::OkStatus();
    position_ = after_;
    for (const quorum::MessagePtr& message : messages_) {
      const std::string epoch = absl::StrCat(message->epoch.value());
      const std::string offset = absl::StrCat(message->offset.value());
      const std::string number = absl::StrCat(++*position_);
      producer_->Send({.topic = stream_.topic,
                       .key = message->key,
                       .value = message->data,
                       .headers = {{"quorate.sender", stream_.sender},
                                   {"quorate.origin", stream_.origin},
                                   {"quorate.epoch", epoch},
                                   {"quorate.offset", offset},
                                   {"quorate.number", number}}},
                      on_stored);
    }
  }

  // A transaction that was left open would hold up the consumers until it expires.
  void OnStored(const absl::StatusOr<RecordPosition>& stored) {
    failure_.Update(stored.status());
    if (--unstored_ > 0) return;
    failure_.Update(CheckTopic());
    if (!failure_.ok()) return producer_->AbortTransaction(OnLane(&KafkaFeed::OnAborted));
    producer_->CommitTransaction({stream_.name, {{{stream_.topic, 0}, Offset(static_cast<int64_t>(*position_))}}},
                                 OnLane(&KafkaFeed::OnCommitted));
  }

  void OnAborted(const absl::Status& /*aborted*/) { Fail(failure_); }

  void OnCommitted(const absl::Status& committed) {
    committed.ok() ? End(quorum::Receipt{{{*position_}}}) : Fail(committed);
  }

  // Only a new producer learns what has become of the transaction.
  void Fail(const absl::Status& error) {
    life_ = std::make_shared<bool>();
    producer_.reset();
    position_.reset();
    IsFaultOfRecord(error) ? End(quorum::Receipt{.rejection = std::string(error.message())}) : End(error);
  }

  void End(absl::StatusOr<quorum::Receipt> receipt) {
    messages_.clear();
    std::exchange(done_, nullptr)(std::move(receipt));
  }

  const std::shared_ptr<client::LocalNode> node_;
  const raft_topics::Feeds::Stream stream_;
  const std::shared_ptr<StoppableExecutor> lane_;
  std::shared_ptr<bool> life_ = std::make_shared<bool>();
  std::unique_ptr<Producer> producer_;
  std::optional<uint64_t> position_;  // once the open transaction has committed
  uint64_t after_ = 0;
  std::vector<quorum::MessagePtr> messages_;
  size_t unstored_ = 0;   // of those
  absl::Status failure_;  // the first of those
  Done done_;
};

class KafkaFeeds final : public raft_topics::Feeds {
 public:
  explicit KafkaFeeds(std::shared_ptr<client::LocalNode> node) : node_(std::move(node)) {}

  std::unique_ptr<raft_topics::Feed> Open(Stream stream, std::shared_ptr<StoppableExecutor> lane) override {
    return std::make_unique<KafkaFeed>(node_, std::move(stream), std::move(lane));
  }

 private:
  const std::shared_ptr<client::LocalNode> node_;
};

}  // namespace

std::shared_ptr<raft_topics::Feeds> NewKafkaFeeds(std::shared_ptr<client::LocalNode> node) {
  return std::make_shared<KafkaFeeds>(std::move(node));
}

}  // namespace quorate::node
