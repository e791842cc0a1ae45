// Looks for races that a single-threaded simulation can't show. Clients run on their own threads, and the broker uses
// real executors. Producers retry unacknowledged batches while the leader epoch changes and topics are created and
// deleted.
#include <atomic>
#include <condition_variable>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "broker/replicas_fixture.h"
#include "quorate/system.h"

namespace quorate::broker {
namespace {

constexpr int kPartitions = 3;
constexpr int kProducers = 4;
constexpr int kBatchesEach = 150;  // per producer

// Invokes `call` with a callback, and blocks until the callback receives the response.
template <typename Response, typename Call>
Response Wait(Call call) {
  struct State {
    std::mutex mutex;
    std::condition_variable changed;
    std::optional<Response> response;
  };
  auto state = std::make_shared<State>();
  call([state](Response response) {
    std::lock_guard<std::mutex> lock(state->mutex);
    state->response = std::move(response);
    state->changed.notify_all();
  });
  std::unique_lock<std::mutex> lock(state->mutex);
  state->changed.wait(lock, [&] { return state->response.has_value(); });
  return *std::move(state->response);
}

class Threads {
 public:
  Threads() {
    REQUIRE(files_.CreateDirectories(journal::kPath).ok());
    REQUIRE(files_.SyncDirectory("/").ok());
    journal::JournalOptions options;
    options.path = journal::kPath;
    options.directory_id = journal::kDirectory;
    options.create = true;
    options.reserve_bytes = 0;
    options.tail_bytes = 16 << 10;  // small, so that many reads go to the disk
    options.files = &files_;
    journal_ = *journal::Journal::Open(std::move(options));
    ReplicasDependencies needs;
    needs.clock = SystemClock();
    needs.random = SystemRandom();
    needs.executors = ThreadExecutorFactory();
    needs.journal = journal_.get();
    ReplicasOptions replicas;
    replicas.self = NodeId(1);
    replicas_ = Replicas::Make(replicas, std::move(needs));
    Apply({metadata::FeatureLevelRecord{std::string(kQuorateVersionFeature), kQuorateVersionMax}});
    CreateTopic(topic_, "orders", kPartitions);
  }
  ~Threads() {
    Wait<bool>([&](auto done) { replicas_->Stop([done = std::move(done)]() mutable { std::move(done)(true); }); });
    replicas_.reset();
  }

  void Apply(const std::vector<metadata::Record>& records) {
    metadata::ImageBuilder builder(image_);
    for (const metadata::Record& record : records) REQUIRE(builder.Replay(record).ok());
    metadata::BuiltImage built = std::move(builder).Build({Offset(++offset_), Epoch(1)});
    image_ = built.image;
    replicas_->OnMetadata(image_, built.delta);
  }
  void CreateTopic(TopicId id, const std::string& name, int partitions) {
    std::vector<metadata::Record> records = {metadata::TopicRecord{id, name}};
    for (int i = 0; i < partitions; ++i) {
      PartitionInfo info;
      info.replicas = info.isr = {NodeId(1)};
      info.leader = NodeId(1);
      records.push_back(metadata::PartitionRecord{{id, i}, info});
    }
    Apply(records);
  }
  void RaiseLeaderEpoch(int partition) {
    metadata::PartitionChangeRecord change;
    change.id = {topic_, partition};
    change.leader = NodeId(1);
    Apply({change});
  }

  OneBroker::ProducePart Produce(const std::string& topic, int partition, const std::string& batch) {
    auto frame = std::make_shared<std::string>(batch);
    wire::ProduceRequest request;
    request.acks = -1;
    request.timeout_ms = 30'000;
    request.topic_data.push_back({topic, Uuid(), {{partition, absl::string_view(*frame)}}});
    return Wait<wire::ProduceResponse>(
               [&](auto done) { replicas_->Produce(CallContext(), 12, std::move(request), frame, std::move(done)); })
        .responses.at(0)
        .partition_responses.at(0);
  }
  wire::FetchResponse Fetch(wire::FetchRequest request) {
    return Wait<wire::FetchResponse>(
        [&](auto done) { replicas_->Fetch(CallContext(), 12, std::move(request), std::move(done)); });
  }

 private:
  const TopicId topic_{Uuid(7, 1)};
  testing::SimFileSystem files_;
  std::unique_ptr<journal::Journal> journal_;
  std::unique_ptr<Replicas> replicas_;
  MetadataImagePtr image_ = MetadataImage::Empty();
  int64_t offset_ = 0;
};

// Returns false if a batch was rejected permanently.
bool ProduceAll(Threads* broker, int producer) {
  for (int i = 0; i < kBatchesEach; ++i) {
    const int partition = i % kPartitions;
    const std::string batch = Sent{.values = {absl::StrCat(producer, " ", i)},
                                   .timestamp = absl::ToUnixMillis(absl::Now()),
                                   .producer = producer,
                                   .sequence = i / kPartitions}
                                  .Build();
    int16_t error = wire::kNotLeaderOrFollower;
    while (error == wire::kNotLeaderOrFollower) error = broker->Produce("orders", partition, batch).error_code;
    if (error != 0) return false;
  }
  return true;
}

// Returns the records' values. Consumer threads call this function, so it avoids Catch's macros, which aren't
// thread-safe.
std::vector<std::string> ValuesOf(const wire::Records& records) {
  std::vector<std::string> values;
  std::string bytes;
  for (const BufferSlice& piece : records) {
    std::string part(piece.memory);
    if (piece.file != nullptr && !piece.file->ReadAt(piece.position, piece.length, &part).ok()) return {"unreadable"};
    bytes += part;
  }
  absl::string_view rest = bytes;
  while (const std::optional<wire::Batch> batch = wire::TakeBatch(&rest)) {
    if (!wire::HasRightCrc(batch->bytes)) return {"damaged"};
    wire::RecordReader reader(batch->records());
    while (const std::optional<wire::RecordView> record = reader.Next()) {
      values.emplace_back(record->value.value_or(""));
    }
  }
  return values;
}

// Reads all records in one fetch session. Returns the number of duplicate or reordered records, or -1 on an error.
int CountMistakes(Threads* broker) {
  std::map<int, int64_t> next;              // the next offset to fetch, by partition
  std::map<std::pair<int, int>, int> last;  // the number of the last batch read, by partition and producer
  int mistakes = 0;
  int32_t session = 0;
  int32_t epoch = 0;
  for (int left = kProducers * kBatchesEach; left > 0;) {
    wire::FetchRequest request;
    request.session_id = session;
    request.session_epoch = epoch++;
    request.max_wait_ms = 500;
    request.min_bytes = 1;
    for (int partition = 0; partition < kPartitions; ++partition) {
      request.topics.push_back(OneBroker::From("orders", next[partition], partition).topics.at(0));
    }
    const wire::FetchResponse response = broker->Fetch(std::move(request));
    session = response.session_id;
    if (response.error_code != 0 || session == 0) return -1;
    for (const auto& topic : response.responses) {
      for (const auto& part : topic.partitions) {
        for (const std::string& value : ValuesOf(part.records)) {
          const std::vector<std::string> words = absl::StrSplit(value, ' ');
          int producer = 0;
          int batch = 0;
          if (words.size() != 2 || !absl::SimpleAtoi(words[0], &producer) || !absl::SimpleAtoi(words[1], &batch)) {
            return -1;
          }
          const auto [before, is_first] = last.try_emplace({part.partition_index, producer}, batch);
          const int expected = is_first ? part.partition_index : before->second + kPartitions;
          mistakes += batch == expected ? 0 : 1;
          before->second = batch;
          ++next[part.partition_index];
          --left;
        }
      }
    }
  }
  return mistakes;
}

TEST_CASE("clients on many threads get every record once and in order", "[replicas]") {
  Threads broker;
  std::atomic<int> producing{kProducers};
  std::atomic<int> failures{0};
  std::vector<std::thread> threads;
  for (int producer = 0; producer < kProducers; ++producer) {
    threads.emplace_back([&, producer] {
      if (!ProduceAll(&broker, producer)) ++failures;
      --producing;
    });
  }
  for (int consumer = 0; consumer < 2; ++consumer) {
    threads.emplace_back([&] {
      if (CountMistakes(&broker) != 0) ++failures;
    });
  }
  // Meanwhile this thread changes the metadata. It raises leader epochs, and repeatedly creates a topic, writes to it
  // and deletes it.
  const std::string batch = Sent{.timestamp = absl::ToUnixMillis(absl::Now())}.Build();
  for (int i = 0; producing > 0; ++i) {
    const TopicId passing(Uuid(8, static_cast<uint64_t>(i)));
    broker.CreateTopic(passing, "passing", 1);
    broker.Produce("passing", 0, batch);
    broker.RaiseLeaderEpoch(i % kPartitions);
    broker.Apply({metadata::RemoveTopicRecord{passing}});
  }
  for (std::thread& thread : threads) thread.join();
  CHECK(failures == 0);
}

}  // namespace
}  // namespace quorate::broker
