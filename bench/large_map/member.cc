#include "large_map/member.h"

#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <mutex>
#include <random>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "quorate/blocking.h"
#include "quorate/log_sinks.h"
#include "quorate/persistent_map.h"
#include "quorate/quorum_member.h"

namespace quorate::bench::large_map {
namespace {

constexpr size_t kEntryBytes = kKeyBytes + kValueBytes;
constexpr int kKeysPerFill = 1000;
constexpr absl::Duration kPauseBetweenWrites = absl::Milliseconds(1);
constexpr absl::Duration kTimeout = absl::Minutes(10);

// An odd factor permutes the numbers of 48 bits, so the keys differ, and come in no order.
void AppendEntry(uint64_t key, uint64_t value, std::string* record) {
  absl::StrAppendFormat(record, "%0*x%0*d", kKeyBytes, key * 0x9E3779B97F4BU % (uint64_t{1} << 48), kValueBytes, value);
}

// A record is a series of entries to set, and a snapshot's record is one entry.
class Items : public StateMachine {
 public:
  using Map = PersistentMap<std::string, std::string>;

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      for (size_t at = 0; at < record.data.size(); at += kEntryBytes) Set(record.data.substr(at, kEntryBytes));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    ++captures;
    return SnapshotOf(map_, [](const std::string& key, const std::string& value) { return absl::StrCat(key, value); });
  }

  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    ++loads;
    map_.clear();
    while (true) {
      const auto record = records.Next();
      if (!record.ok() || !record->has_value()) return record.status();
      Set(**record);
    }
  }

  [[nodiscard]] Map view() const { return map_; }

  std::atomic<int64_t> captures = 0, loads = 0;

 private:
  void Set(absl::string_view entry) { map_[entry.substr(0, kKeyBytes)] = std::string(entry.substr(kKeyBytes)); }

  Map map_;
};

class Member {
 public:
  explicit Member(MemberSettings settings) : settings_(std::move(settings)) {}

  absl::Status Run() {
    absl::Status status = Open();
    while (status.ok()) {
      absl::SleepFor(absl::Milliseconds(10));
      std::unique_lock lock(mutex_);
      if (!write_failure_.ok()) return write_failure_;
      if (job_ == Job::kNone) continue;
      const Job job = std::exchange(job_, Job::kNone);
      lock.unlock();
      status = Do(job);
      lock.lock();
      report_.is_busy = !status.ok();
    }
    return status;
  }

 private:
  absl::Status Open() {
    QuorumMemberOptions options;
    options.cluster_name = "large-map-benchmark";
    options.members = settings_.members;
    options.id = NodeId(settings_.id);
    options.storage.path = settings_.directory;
    options.state_machine = &items_;
    options.log_sink = StderrLogSink();
    options.attach_rpc = [this](QuorumNode* node, RpcServer* server) {
      server->Handle(kControlMethod, [this, node](const RpcRequest& call, RpcReply reply) {
        const Report report = Control(*node, call.payload.empty() ? Job::kNone : static_cast<Job>(call.payload[0]));
        std::move(reply)(std::string(reinterpret_cast<const char*>(&report), sizeof report));
      });
      return absl::OkStatus();
    };
    auto opened = QuorumMember::OpenTcp(std::move(options));
    if (!opened.ok()) return opened.status();
    member_ = *std::move(opened);
    return absl::OkStatus();
  }

  Report Control(QuorumNode& node, Job job) {
    const QuorumDescription quorum = node.Describe();
    rusage usage = {};
    getrusage(RUSAGE_SELF, &usage);
    const std::lock_guard lock(mutex_);
    if (job != Job::kNone) {
      job_ = job;
      report_.is_busy = true;
    }
    Report report = report_;
    report.leads = quorum.role == ReplicaRole::kLeader;
    report.epoch = quorum.epoch.value();
    report.captures = items_.captures;
    report.loads = items_.loads;
    report.peak_rss_bytes = usage.ru_maxrss * 1024;
    report_.writes = 0;
    report_.longest_write_ms = 0;
    return report;
  }

  absl::Status Do(Job job) {
    switch (job) {
      case Job::kStartWriting:
        writer_ = std::jthread([this](const std::stop_token& stop) { WriteUntil(stop); });
        break;
      case Job::kStopWriting:
        writer_ = std::jthread();
        break;
      case Job::kFill:
        return Fill();
      case Job::kSnapshot:
        return TakeSnapshotAndWait(*member_->node()).status();
      case Job::kScan:
        return Scan();
      case Job::kAwaitInSync:
        return member_->WaitUntilInSync(kTimeout);
      case Job::kNone:
        break;
    }
    const std::lock_guard lock(mutex_);
    return write_failure_;
  }

  absl::Status Fill() {
    for (int key = 0; key < settings_.keys;) {
      std::string record;
      for (const int end = std::min(key + kKeysPerFill, settings_.keys); key < end; ++key) AppendEntry(key, 0, &record);
      if (const auto written = member_->Write(std::move(record), kTimeout); !written.ok()) return written.status();
    }
    return absl::OkStatus();
  }

  absl::Status Scan() {
    const absl::StatusOr<Items::Map> view = member_->Read([this] { return items_.view(); }, kTimeout);
    if (!view.ok()) return view.status();
    int64_t keys = 0;
    uint64_t checksum = 0;
    const std::hash<std::string> hash;
    for (const auto& [key, value] : *view) {
      ++keys;
      checksum = (checksum * 31 + hash(key)) * 31 + hash(value);
    }
    const std::lock_guard lock(mutex_);
    report_.scanned_keys = keys;
    report_.checksum = checksum;
    return absl::OkStatus();
  }

  void WriteUntil(const std::stop_token& stop) {
    std::mt19937_64 random(absl::ToUnixNanos(absl::Now()));
    for (; !stop.stop_requested(); absl::SleepFor(kPauseBetweenWrites)) {
      std::string record;
      const uint64_t value = random();
      for (int i = 0; i < kKeysPerWrite; ++i) AppendEntry(random() % settings_.keys, value, &record);
      const absl::Time began = absl::Now();
      const absl::Status written = member_->Write(std::move(record), kTimeout).status();
      const double took_ms = absl::ToDoubleMilliseconds(absl::Now() - began);
      const std::lock_guard lock(mutex_);
      write_failure_.Update(written);
      ++report_.writes;
      report_.longest_write_ms = std::max(report_.longest_write_ms, took_ms);
    }
  }

  const MemberSettings settings_;
  Items items_;
  std::mutex mutex_;  // guards the next three
  Job job_ = Job::kNone;
  Report report_;
  absl::Status write_failure_;
  std::unique_ptr<QuorumMember> member_;
  std::jthread writer_;
};

}  // namespace

absl::Status RunMember(const MemberSettings& settings) { return Member(settings).Run(); }

}  // namespace quorate::bench::large_map
