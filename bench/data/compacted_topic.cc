#include "data/compacted_topic.h"

#include <librdkafka/rdkafkacpp.h>
#include <sys/stat.h>

#include <atomic>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "quorate/system.h"

namespace quorate::bench {
namespace {

constexpr char kTopic[] = "table";
constexpr int kTickMs = 10;  // the writer wakes this often to send the records that are due
constexpr int kDeletesOneIn = 50;
constexpr int kPatienceMs = 60'000;
constexpr absl::Duration kDiskInterval = absl::Seconds(1);
constexpr absl::Duration kWholeInterval = absl::Seconds(30);

int64_t NowNs() { return absl::ToInt64Nanoseconds(SystemClock()->Now() - Instant()); }

template <typename Client, typename Type>
absl::StatusOr<std::unique_ptr<Client>> Make(const std::map<std::string, std::string>& settings,
                                             RdKafka::DeliveryReportCb* deliveries = nullptr) {
  const std::unique_ptr<RdKafka::Conf> conf(RdKafka::Conf::create(RdKafka::Conf::CONF_GLOBAL));
  std::string error;
  for (const auto& [key, value] : settings) {
    if (conf->set(key, value, error) != RdKafka::Conf::CONF_OK) return absl::InvalidArgumentError(error);
  }
  if (deliveries != nullptr) conf->set("dr_cb", deliveries, error);
  std::unique_ptr<Client> client(Type::create(conf.get(), error));
  if (client == nullptr) return absl::InternalError(error);
  return client;
}

// Stores the first error that any thread reports.
class Trouble {
 public:
  void Note(const std::string& what) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (status_.ok()) status_ = absl::InternalError(what);
  }
  absl::Status status() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return status_;
  }

 private:
  mutable std::mutex mutex_;
  absl::Status status_;  // guarded by mutex_
};

// The writer numbers its records in one sequence across all keys. For each key, this class stores the number of the
// last acknowledged record and the number of the last tombstone sent. Both numbers start at -1.
class Keys {
 public:
  explicit Keys(int count) : acknowledged_(static_cast<size_t>(count)), deletions_(static_cast<size_t>(count)) {
    for (std::atomic<int64_t>& number : acknowledged_) number = -1;
    for (std::atomic<int64_t>& number : deletions_) number = -1;
  }
  [[nodiscard]] size_t size() const { return acknowledged_.size(); }
  void Delete(size_t key, int64_t number) { deletions_[key] = number; }  // call before sending the tombstone
  void Acknowledge(size_t key, int64_t number) { acknowledged_[key] = number; }
  [[nodiscard]] std::vector<int64_t> Acknowledged() const { return {acknowledged_.begin(), acknowledged_.end()}; }
  [[nodiscard]] int64_t deletion(size_t key) const { return deletions_[key]; }

 private:
  std::vector<std::atomic<int64_t>> acknowledged_;
  std::vector<std::atomic<int64_t>> deletions_;
};

class Writer : public RdKafka::DeliveryReportCb {
 public:
  Writer(const CompactedLoad& load, Keys* keys, Trouble* trouble) : load_(load), keys_(keys), trouble_(trouble) {}
  absl::Status Connect(const std::string& servers) {
    auto made = Make<RdKafka::Producer, RdKafka::Producer>(
        {{"bootstrap.servers", servers}, {"enable.idempotence", "true"}, {"linger.ms", "0"}}, this);
    if (made.ok()) producer_ = std::move(*made);
    return made.status();
  }
  void Send() {
    state_ = state_ * 6364136223846793005 + 1442695040888963407;
    const size_t key = (state_ >> 33) % keys_->size();
    const bool deletes = ++number_ % kDeletesOneIn == 0;
    if (deletes) keys_->Delete(key, number_);
    auto sent = std::make_unique<Sent>(Sent{key, number_, NowNs()});
    std::string value = absl::StrCat(number_, " ", sent->at, " ");
    value.resize(std::max<size_t>(value.size(), load_.value_bytes), 'v');
    const std::string name = absl::StrCat(key);
    const auto produce = [&] {
      return producer_->produce(kTopic, RdKafka::Topic::PARTITION_UA, RdKafka::Producer::RK_MSG_COPY,
                                deletes ? nullptr : value.data(), deletes ? 0 : value.size(), name.data(), name.size(),
                                /*timestamp=*/0, sent.get());
    };
    RdKafka::ErrorCode error = produce();
    for (; error == RdKafka::ERR__QUEUE_FULL; error = produce()) producer_->poll(kTickMs);
    if (error != RdKafka::ERR_NO_ERROR) return trouble_->Note("a record was refused: " + RdKafka::err2str(error));
    static_cast<void>(sent.release());  // the delivery callback, dr_cb, frees it
    if (!deletes) bytes_ += value.size();
  }
  void Poll(int ms) { producer_->poll(ms); }
  void Finish() {
    if (producer_->flush(kPatienceMs) != RdKafka::ERR_NO_ERROR) trouble_->Note("records weren't acknowledged");
  }
  void TakeInto(CompactedPeriod* period) {
    period->writes = std::exchange(latencies_, Histogram());
    period->written_mb = static_cast<double>(std::exchange(bytes_, 0)) / 1e6;
  }

 private:
  struct Sent {
    size_t key;
    int64_t number;
    int64_t at;
  };
  void dr_cb(RdKafka::Message& message) override {
    const std::unique_ptr<Sent> sent(static_cast<Sent*>(message.msg_opaque()));
    if (message.err() != RdKafka::ERR_NO_ERROR) return trouble_->Note("a record wasn't written: " + message.errstr());
    latencies_.Record(NowNs() - sent->at);
    keys_->Acknowledge(sent->key, sent->number);
  }

  const CompactedLoad load_;
  Keys* const keys_;
  Trouble* const trouble_;
  uint64_t state_ = 1;
  int64_t number_ = 0;
  uint64_t bytes_ = 0;
  Histogram latencies_;
  std::unique_ptr<RdKafka::Producer> producer_;  // declared last, because its callbacks use the fields above
};

absl::StatusOr<std::unique_ptr<RdKafka::KafkaConsumer>> ReadFromBeginning(const std::string& servers, int partitions) {
  auto consumer = Make<RdKafka::KafkaConsumer, RdKafka::KafkaConsumer>({{"bootstrap.servers", servers},
                                                                        {"group.id", "nobody"},
                                                                        {"enable.auto.commit", "false"},
                                                                        {"enable.partition.eof", "true"}});
  if (!consumer.ok()) return consumer.status();
  std::vector<RdKafka::TopicPartition*> all;
  for (int i = 0; i < partitions; ++i) {
    all.push_back(RdKafka::TopicPartition::create(kTopic, i, RdKafka::Topic::OFFSET_BEGINNING));
  }
  const RdKafka::ErrorCode assigned = (*consumer)->assign(all);
  RdKafka::TopicPartition::destroy(all);
  if (assigned != RdKafka::ERR_NO_ERROR) return absl::InternalError(RdKafka::err2str(assigned));
  return consumer;
}

// Extracts a value's number and send time. Returns false for a tombstone.
bool Parse(const RdKafka::Message& message, int64_t* number, int64_t* at) {
  if (message.payload() == nullptr) return false;
  const std::vector<absl::string_view> words =
      absl::StrSplit(absl::string_view(static_cast<const char*>(message.payload()), message.len()), ' ');
  return words.size() == 3 && absl::SimpleAtoi(words[0], number) && absl::SimpleAtoi(words[1], at);
}

// Reads the topic up to its current end. Fails if a key's value is older than the key's last acknowledged record.
absl::Status ReadWhole(const std::string& servers, const CompactedLoad& load, const Keys& keys) {
  const std::vector<int64_t> before = keys.Acknowledged();
  const auto consumer = ReadFromBeginning(servers, load.partitions);
  if (!consumer.ok()) return consumer.status();
  std::vector<int64_t> found(keys.size(), -1);
  std::vector<bool> ended(static_cast<size_t>(load.partitions));
  const int64_t deadline = NowNs() + int64_t{kPatienceMs} * 1'000'000;
  for (int left = load.partitions; left > 0;) {
    if (NowNs() > deadline) return absl::DeadlineExceededError("timed out reading the topic to its end");
    const std::unique_ptr<RdKafka::Message> message((*consumer)->consume(kTickMs));
    const auto partition = static_cast<size_t>(message->partition());
    if (message->err() == RdKafka::ERR__PARTITION_EOF && !ended[partition]) {
      ended[partition] = true;
      --left;
    }
    if (message->err() != RdKafka::ERR_NO_ERROR) continue;
    size_t key = 0;
    int64_t number = -1, at = 0;
    if (message->key() == nullptr || !absl::SimpleAtoi(*message->key(), &key) || key >= found.size()) {
      return absl::DataLossError("the topic has a key that the producer never wrote");
    }
    found[key] = Parse(*message, &number, &at) ? number : -1;
  }
  for (size_t key = 0; key < found.size(); ++key) {
    if ((found[key] >= 0 ? found[key] : keys.deletion(key)) >= before[key]) continue;
    return absl::DataLossError(
        absl::StrCat("key ", key, " has record number ", found[key], " instead of ", before[key]));
  }
  return absl::OkStatus();
}

// Runs two consumers, each on its own thread. One tails the topic, and the other periodically reads all of it.
class Readers {
 public:
  Readers(std::string servers, const CompactedLoad& load, const Keys* keys, Trouble* trouble)
      : servers_(std::move(servers)), load_(load), keys_(keys), trouble_(trouble) {
    follower_ = std::thread([this] { Follow(); });
    starter_ = std::thread([this] { ReadAgainAndAgain(); });
  }
  ~Readers() {
    stop_ = true;
    follower_.join();
    starter_.join();
  }
  void TakeInto(CompactedPeriod* period) {
    const std::lock_guard<std::mutex> lock(mutex_);
    period->follows = std::exchange(follows_, Histogram());
    period->whole = std::exchange(whole_, Histogram());
  }

 private:
  void Follow() {
    const auto consumer = ReadFromBeginning(servers_, load_.partitions);
    if (!consumer.ok()) return trouble_->Note(consumer.status().ToString());
    std::vector<int64_t> last(static_cast<size_t>(load_.partitions), -1);
    while (!stop_) {
      const std::unique_ptr<RdKafka::Message> message((*consumer)->consume(100));
      int64_t number = 0, at = 0;
      if (message->err() != RdKafka::ERR_NO_ERROR || !Parse(*message, &number, &at)) continue;
      if (number <= std::exchange(last[static_cast<size_t>(message->partition())], number)) {
        trouble_->Note("records are out of order");
      }
      const std::lock_guard<std::mutex> lock(mutex_);
      follows_.Record(NowNs() - at);
    }
  }
  void ReadAgainAndAgain() {
    Instant next = SystemClock()->Now() + kWholeInterval;
    while (!stop_) {
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
      if (SystemClock()->Now() < next) continue;
      const int64_t began = NowNs();
      const absl::Status read = ReadWhole(servers_, load_, *keys_);
      if (!read.ok()) return trouble_->Note(read.ToString());
      next = SystemClock()->Now() + kWholeInterval;
      const std::lock_guard<std::mutex> lock(mutex_);
      whole_.Record(NowNs() - began);
    }
  }

  const std::string servers_;
  const CompactedLoad load_;
  const Keys* const keys_;
  Trouble* const trouble_;
  std::atomic<bool> stop_ = false;
  std::mutex mutex_;
  Histogram follows_;  // guarded by mutex_
  Histogram whole_;    // guarded by mutex_
  std::thread follower_;
  std::thread starter_;
};

void LookAtDisk(const std::string& folder, CompactedPeriod* period) {
  double topic = 0, all = 0;
  std::error_code gone;  // the broker may delete files during the walk
  for (auto it = std::filesystem::recursive_directory_iterator(folder, gone);
       it != std::filesystem::recursive_directory_iterator(); it.increment(gone)) {
    struct stat file {};
    if (::lstat(it->path().c_str(), &file) != 0) continue;
    const double mb = static_cast<double>(file.st_blocks) * 512 / 1e6;
    all += mb;
    if (absl::StartsWith(it->path().parent_path().filename().string(), absl::StrCat(kTopic, "-"))) topic += mb;
  }
  period->topic_mb = std::max(period->topic_mb, topic);
  period->folder_mb = std::max(period->folder_mb, all);
}

}  // namespace

absl::Status RunCompacted(Brokers& brokers, const CompactedLoad& load,
                          absl::FunctionRef<void(const CompactedPeriod&)> on_period) {
  const std::map<std::string, std::string> configs = {{"cleanup.policy", "compact"},
                                                      {"segment.bytes", absl::StrCat(load.file_bytes)},
                                                      {"delete.retention.ms", "60000"}};
  absl::Status status = brokers.CreateTopic(kTopic, load.partitions, brokers.nodes(), configs);
  if (!status.ok()) return status;
  const std::string servers = absl::StrCat("localhost:", brokers.port(1));
  Keys keys(load.keys);
  Trouble trouble;
  Writer writer(load, &keys, &trouble);
  if (status = writer.Connect(servers); !status.ok()) return status;
  {
    Readers readers(servers, load, &keys, &trouble);
    const Instant began = SystemClock()->Now();
    double cpu = brokers.CpuSeconds(1);
    double sent = 0;
    for (int i = 1; i <= load.periods && trouble.status().ok(); ++i) {
      CompactedPeriod period;
      Instant look;
      for (Instant now = began; now < began + load.time * i / load.periods && trouble.status().ok();) {
        now = SystemClock()->Now();
        for (; sent < absl::ToDoubleSeconds(now - began) * load.records_per_second; ++sent) writer.Send();
        if (now >= look) {
          look = now + kDiskInterval;
          LookAtDisk(brokers.data(1), &period);
        }
        const Instant next = now + absl::Milliseconds(kTickMs);
        for (absl::Duration left = next - now; left > absl::ZeroDuration(); left = next - SystemClock()->Now()) {
          writer.Poll(static_cast<int>(absl::ToInt64Milliseconds(left)) + 1);
        }
      }
      writer.TakeInto(&period);
      readers.TakeInto(&period);
      period.cpu_percent = -100 * (cpu - brokers.CpuSeconds(1)) / absl::ToDoubleSeconds(load.time / load.periods);
      cpu = brokers.CpuSeconds(1);
      period.memory_mib = brokers.PeakMemoryMib(1);
      on_period(period);
    }
    writer.Finish();
  }
  if (status = trouble.status(); !status.ok()) return status;
  return ReadWhole(servers, load, keys);
}

}  // namespace quorate::bench
