// A fixture that sends client requests to one broker's replicas. The broker writes to a journal on a simulated disk,
// and runs in virtual time.
#ifndef QUORATE_TESTS_BROKER_REPLICAS_FIXTURE_H_
#define QUORATE_TESTS_BROKER_REPLICAS_FIXTURE_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/xoshiro.h"
#include "broker/batches/records.h"
#include "broker/groups/coordinator.h"
#include "broker/journal/fixtures.h"
#include "broker/replicas/broker_context.h"
#include "broker/replicas/replicas.h"
#include "metadata/image_builder.h"
#include "wire/errors.h"
#include "wire/messages/fetch.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/produce.h"
#include "wire/messages/transactions.h"

namespace quorate::broker {

template <typename T>
using Later = std::shared_ptr<std::optional<T>>;  // empty until the response arrives

// One batch, as a producer sends it.
struct Sent {
  std::vector<std::string> values = {"v"};
  int64_t timestamp = 1'577'836'800'000;  // the start time of the virtual clock
  int64_t producer = -1;
  int16_t producer_epoch = 0;
  int32_t sequence = 0;
  wire::Compression compression = wire::Compression::kNone;
  std::optional<absl::string_view> key = {};
  bool transactional = false;

  [[nodiscard]] std::string Build() const {
    wire::BatchBuilder builder({.compression = compression,
                                .producer_id = producer,
                                .producer_epoch = producer < 0 ? int16_t{-1} : producer_epoch,
                                .base_sequence = producer < 0 ? -1 : sequence,
                                .transactional = transactional});
    for (const std::string& value : values) {
      builder.Add({.timestamp = timestamp, .key = key, .value = absl::string_view(value)});
    }
    return builder.Build();
  }
};

class OneBroker final : public ProducerIdSource {
 public:
  using ProducePart = wire::ProduceResponse::PartitionProduceResponse;
  using FetchPart = wire::FetchResponse::PartitionData;

  using MakeCoordinator = std::function<std::unique_ptr<groups::Coordinator>()>;

  explicit OneBroker(ReplicasOptions options = {}, MakeCoordinator make_coordinator = nullptr)
      : options_(options), make_coordinator_(std::move(make_coordinator)) {
    options_.self = NodeId(1);
    BrokerInfo broker;
    broker.id = NodeId(1);
    broker.epoch = BrokerEpoch(1);
    broker.endpoints = {{{"PLAINTEXT", "one.example", 9092}, SecurityProtocol::kPlaintext}};
    broker.fenced = false;
    BrokerInfo other = broker;
    other.id = NodeId(2);
    other.epoch = BrokerEpoch(2);
    other.endpoints.front().address.host = "two.example";
    image_ = Build({metadata::FeatureLevelRecord{std::string(kQuorateVersionFeature), kQuorateVersionMax},
                    metadata::RegisterBrokerRecord{broker}, metadata::RegisterBrokerRecord{other}})
                 .image;
    Start();
  }
  ~OneBroker() override { Stop(); }

  // ---- Start and stop ----
  void Start() {
    const auto damage = std::make_shared<DamageRelay>();
    machine.options.on_damage = [damage](journal::PartitionKey key) { damage->Report(key); };
    REQUIRE(machine.Start().ok());
    ReplicasDependencies needs;
    needs.damage = damage;
    needs.contact = contact;
    needs.clock = &machine.clock;
    needs.random = &random_;
    needs.executors = &machine.executors;
    needs.journal = machine.journal.get();
    needs.controller = controller;
    needs.channel = channel;
    needs.producer_ids = this;
    needs.settings = [this](const MetadataImage&, const TopicInfo& topic) { return settings[std::string(topic.name)]; };
    needs.make_coordinator = make_coordinator_;
    needs.metadata_barrier = [this](ChannelDone<Offset> done) {
      if (!has_quorum) return std::move(done)(absl::UnavailableError("no quorum"));
      std::move(done)(Offset(offset_ + unapplied_metadata));
    };
    replicas = Replicas::Make(options_, std::move(needs));
    MetadataDelta everything;
    everything.base = MetadataImage::Empty();
    everything.everything = true;
    replicas->OnMetadata(image_, everything);
    replicas->SetBrokerEpoch(epoch);
    machine.Run();
  }
  void Stop() {
    if (replicas == nullptr) return;
    bool stopped = false;
    replicas->Stop([&] { stopped = true; });
    machine.Run();
    CHECK(stopped);
    replicas.reset();
    machine.Stop();
  }
  void Crash(testing::Survival survival = testing::Survival::kNone) {
    machine.files.Crash();
    replicas.reset();
    machine.Stop();
    machine.files.Restart(survival);
    machine.options.create = false;
  }

  // ---- Metadata ----
  void Apply(std::vector<metadata::Record> records) {
    metadata::BuiltImage built = Build(std::move(records));
    image_ = built.image;
    replicas->OnMetadata(image_, built.delta);
  }
  // Applies metadata records while the broker is stopped. The broker later gets only the resulting state, as if it had
  // loaded a snapshot.
  void ApplyUnseen(std::vector<metadata::Record> records) { image_ = Build(std::move(records)).image; }
  TopicId CreateTopic(const std::string& name, int partitions = 1, ReplicaList on = {NodeId(1)}) {
    const TopicId id(Uuid(7, ++last_topic_));
    std::vector<metadata::Record> records = {metadata::TopicRecord{id, name}};
    for (int i = 0; i < partitions; ++i) {
      PartitionInfo info;
      info.replicas = info.isr = on;
      info.leader = on.front();
      records.push_back(metadata::PartitionRecord{{id, i}, info});
    }
    Apply(std::move(records));
    return id;
  }

  // ---- Clients ----
  Later<wire::ProduceResponse> Produce(wire::ProduceRequest request, int16_t version = 12) {
    return Ask<wire::ProduceResponse>(
        [&](auto answer) { replicas->Produce(context, version, std::move(request), nullptr, std::move(answer)); });
  }
  // Sends one batch to one partition. The batch's bytes stay valid for the lifetime of the fixture.
  Later<wire::ProduceResponse> Send(const std::string& topic, std::string batch, int16_t acks = -1, int partition = 0,
                                    int16_t version = 12) {
    wire::ProduceRequest request;
    request.acks = acks;
    request.timeout_ms = 1000;
    frames_.push_back(std::make_unique<std::string>(std::move(batch)));
    request.topic_data.push_back({topic, Uuid(), {{partition, absl::string_view(*frames_.back())}}});
    return Produce(std::move(request), version);
  }
  ProducePart SendNow(const std::string& topic, std::string batch, int16_t acks = -1, int partition = 0,
                      int16_t version = 12) {
    const auto answer = Send(topic, std::move(batch), acks, partition, version);
    machine.Run();
    return answer->value().responses.at(0).partition_responses.at(0);
  }

  static wire::FetchRequest From(const std::string& topic, int64_t offset, int partition = 0) {
    wire::FetchRequest request;
    request.max_wait_ms = 500;
    request.min_bytes = 1;
    wire::FetchRequest::FetchPartition part;
    part.partition = partition;
    part.fetch_offset = offset;
    part.partition_max_bytes = 1 << 20;
    request.topics.push_back({topic, Uuid(), {part}});
    return request;
  }
  Later<wire::FetchResponse> Fetch(wire::FetchRequest request, int16_t version = 12) {
    return Ask<wire::FetchResponse>(
        [&](auto answer) { replicas->Fetch(context, version, std::move(request), std::move(answer)); });
  }
  wire::FetchResponse FetchNow(wire::FetchRequest request, int16_t version = 12) {
    const auto answer = Fetch(std::move(request), version);
    machine.Run();
    REQUIRE(answer->has_value());
    return **answer;
  }
  FetchPart ReadNow(const std::string& topic, int64_t offset) {
    wire::FetchRequest request = From(topic, offset);
    request.max_wait_ms = 0;
    return FetchNow(std::move(request)).responses.at(0).partitions.at(0);
  }

  wire::ListOffsetsResponse::ListOffsetsPartitionResponse OffsetNow(const std::string& topic, int64_t timestamp,
                                                                    int16_t version = 11, int32_t replica = -1) {
    wire::ListOffsetsRequest request;
    request.replica_id = replica;
    request.topics.push_back({topic, {{0, -1, timestamp}}});
    const auto answer = Ask<wire::ListOffsetsResponse>(
        [&](auto done) { replicas->ListOffsets(context, version, std::move(request), std::move(done)); });
    machine.Run();
    return answer->value().topics.at(0).partitions.at(0);
  }
  Later<wire::DeleteRecordsResponse> Delete(const std::string& topic, int64_t offset) {
    wire::DeleteRecordsRequest request;
    request.timeout_ms = 1000;
    request.topics.push_back({topic, {{0, offset}}});
    return Ask<wire::DeleteRecordsResponse>(
        [&](auto done) { replicas->DeleteRecords(context, 2, std::move(request), std::move(done)); });
  }

  template <typename Response, typename Call>
  Later<Response> Ask(Call call) {
    auto later = std::make_shared<std::optional<Response>>();
    call([later](Response response) {
      CHECK_FALSE(later->has_value());
      *later = std::move(response);
    });
    return later;
  }

  // ---- ProducerIdSource ----
  void NextBlock(NodeId, BrokerEpoch, absl::Duration, ChannelDone<ProducerIdBlock> done) override {
    ++blocks_asked;
    if (!controller_answers) return std::move(done)(absl::UnavailableError("no controller"));
    std::move(done)(ProducerIdBlock{1000 * blocks_asked, 1000});
  }

  journal::Machine machine;
  // Changes to `controller`, `channel` and `epoch` take effect at the next Start.
  ControllerChannel* controller = nullptr;
  ReplicaChannel* channel = nullptr;
  BrokerEpoch epoch{1};
  std::unique_ptr<Replicas> replicas;
  std::map<std::string, partition::Settings> settings;
  CallContext context = [] {
    CallContext context;
    context.listener = "PLAINTEXT";
    return context;
  }();
  int blocks_asked = 0;
  bool controller_answers = true;
  bool has_quorum = true;
  const std::shared_ptr<PeerContact> contact = std::make_shared<PeerContact>();
  int64_t unapplied_metadata = 0;  // the number of committed metadata records that the broker hasn't applied yet

 private:
  metadata::BuiltImage Build(std::vector<metadata::Record> records) {
    metadata::ImageBuilder builder(image_);
    for (const metadata::Record& record : records) {
      const absl::Status status = builder.Replay(record);
      INFO(status);
      REQUIRE(status.ok());
    }
    offset_ += static_cast<int64_t>(records.size());
    return std::move(builder).Build({Offset(offset_), Epoch(1)});
  }

  ReplicasOptions options_;
  const MakeCoordinator make_coordinator_;
  Xoshiro random_{7};
  MetadataImagePtr image_ = MetadataImage::Empty();
  int64_t offset_ = 0;
  uint64_t last_topic_ = 0;
  std::vector<std::unique_ptr<std::string>> frames_;
};

// Returns the values of all records in offset order, and checks that every batch is whole and has the right CRC.
inline std::vector<std::string> Values(const wire::Records& records) {
  std::vector<std::string> values;
  const std::string bytes = journal::Join(records);
  absl::string_view rest = bytes;
  while (const std::optional<wire::Batch> batch = wire::TakeBatch(&rest)) {
    CHECK(wire::HasRightCrc(batch->bytes));
    wire::RecordReader reader(batch->records());
    while (const std::optional<wire::RecordView> record = reader.Next())
      values.emplace_back(record->value.value_or(""));
  }
  CHECK(rest.empty());
  return values;
}

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_REPLICAS_FIXTURE_H_
