// A member that counts records, with clients of its own. any_member.py steers it by lines on its standard input.
#include <chrono>
#include <condition_variable>
#include <fstream>
#include <functional>
#include <iostream>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "quorate/blocking.h"
#include "quorate/quorum_member.h"
#include "quorate/status.h"

namespace quorate {
namespace {

int64_t MonotonicNs() { return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count(); }

// A line outlasts a kill once Add has returned.
class HistoryFile {
 public:
  explicit HistoryFile(const std::string& path) : out_(path, std::ios::app) {}
  template <typename... Words>
  void Add(const Words&... words) {
    const std::lock_guard<std::mutex> lock(mutex_);
    out_ << '\n';
    ((out_ << words << ' '), ...);
    out_ << '.' << std::flush;
  }

 private:
  std::mutex mutex_;
  std::ofstream out_;
};

class RecordCounter final : public StateMachine {
 public:
  explicit RecordCounter(HistoryFile* history) : history_(history) {}
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      ++count;
      if (record.data[0] == 'w') history_->Add("applied", record.data, count, absl::ToUnixMillis(record.time));
      if (record.result != nullptr) *record.result = absl::StrCat(count);
    }
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    auto source = std::make_unique<Source>();
    source->record = absl::StrCat(count);
    return source;
  }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    const auto record = records.Next();
    if (!record.ok()) return record.status();
    return absl::SimpleAtoi(record->value_or(""), &count) ? records.Next().status() : absl::DataLossError("no count");
  }

  int64_t count = 0;

 private:
  struct Source final : SnapshotSource {
    absl::StatusOr<std::optional<std::string>> Next() override { return std::exchange(record, std::nullopt); }
    std::optional<std::string> record;
  };

  HistoryFile* const history_;
};

class CounterCommands {
 public:
  CounterCommands(QuorumMember* member, RecordCounter* counter, HistoryFile* history)
      : member_(*member), counter_(*counter), history_(*history) {}

  absl::StatusOr<std::string> Run(const std::string& command, const std::string& argument) {
    const auto text = [](const absl::Status& status) { return status.ok() ? absl::StatusOr<std::string>("") : status; };
    if (command == "ready") return text(member_.WaitUntilReady(absl::Seconds(1)));
    if (command == "leader") return absl::StrCat(member_.node()->Describe().leader.value());
    if (command == "write") return member_.Write(std::string(std::stoul(argument), 'x'), absl::Seconds(60));
    if (command == "read")
      return Await<absl::StatusOr<std::string>>(
          [&](auto done) { member_.Read([&] { return absl::StrCat(counter_.count); }, std::move(done)); });
    if (command == "nest") return member_.Read([&] { return member_.Write("x"); });
    if (command == "throw") return text(member_.Read([] { throw std::runtime_error("as asked"); }));
    if (command == "edit") return text(member_.Read([&] { ++counter_.count; }));
    if (command == "set") return text(member_.SetMembers(argument));
    if (command == "load") return Load(std::stoi(argument));
    if (command == "compare") {
      const absl::StatusOr<ReplicaComparison> compared = member_.CompareReplicas();
      return compared.ok() ? compared->ToString() : text(compared.status());
    }
    if (command != "clients") return absl::InvalidArgumentError("unknown command");
    clients_.clear();
    for (int i = std::stoi(argument); i > 0; --i) {
      clients_.emplace_back([this, name = absl::StrCat("w", member_.node()->Describe().self.id.value(), "-", i)](
                                const std::stop_token& stop) {
        // The pause leaves the processors to the tests that run beside this one.
        std::mutex mutex;
        std::condition_variable_any stopped;
        std::unique_lock<std::mutex> lock(mutex);
        while (!stopped.wait_for(lock, stop, std::chrono::milliseconds(10), [&] { return stop.stop_requested(); }))
          WriteAndRead(name);
      });
    }
    return "";
  }

 private:
  void WriteAndRead(const std::string& client) {
    int64_t began = MonotonicNs();
    const std::string record = absl::StrCat(client, "-", began);
    const absl::StatusOr<std::string> place = member_.Write(record);
    if (place.ok()) history_.Add("wrote", began, MonotonicNs(), *place, record);
    if (!place.ok()) history_.Add(ToString(OutcomeOf(place.status())), record);
    began = MonotonicNs();
    const absl::StatusOr<int64_t> count = member_.Read([&] { return counter_.count; });
    if (count.ok()) history_.Add("read", began, MonotonicNs(), *count);
  }

  // Returns the writes per second of callers that each wait for their last write.
  std::string Load(int callers) {
    constexpr int64_t kSeconds = 2;
    const int64_t end = MonotonicNs() + kSeconds * 1'000'000'000;
    int running = callers;
    absl::AnyInvocable<void(int64_t)> finish;
    int64_t written = 0;
    const std::function<void()> write = [&] {
      member_.Write(std::string(100, 'x'), [&](const absl::StatusOr<std::string>& result) {
        if (result.ok()) ++written;
        if (MonotonicNs() < end) return write();
        if (--running == 0) std::exchange(finish, nullptr)(written / kSeconds);
      });
    };
    return absl::StrCat(Await<int64_t>([&](auto done) {
      finish = std::move(done);
      for (int i = 0; i < callers; ++i) write();
    }));
  }

  QuorumMember& member_;
  RecordCounter& counter_;
  HistoryFile& history_;
  std::vector<std::jthread> clients_;
};

absl::Status ServeCounter(const std::vector<std::string>& arguments) {
  if (arguments.size() != 6)
    return absl::InvalidArgumentError("usage: MEMBERS ID PORT DIRECTORY HISTORY SNAPSHOT_BYTES");
  HistoryFile history(arguments[4]);
  RecordCounter counter(&history);
  QuorumMemberOptions options;
  options.cluster_name = "replicated-kv";  // so that this example of an older release can take part
  options.members = arguments[0];
  options.id = NodeId(std::stoi(arguments[1]));
  options.listener.bind.port = static_cast<uint16_t>(std::stoi(arguments[2]));
  options.storage.path = arguments[3];
  options.quorum.snapshots.log_bytes = std::stoul(arguments[5]);
  options.quorum.digest = [&] { return absl::StrCat(counter.count); };
  options.state_machine = &counter;
  const auto member = QuorumMember::OpenTcp(std::move(options));
  if (!member.ok()) return member.status();
  CounterCommands commands(member->get(), &counter, &history);
  for (std::string command, argument; std::cin >> command >> argument;) {
    const absl::StatusOr<std::string> answer = commands.Run(command, argument);
    std::cout << absl::StrReplaceAll(answer.ok() ? "ok " + *answer : absl::StrCat("error ", answer.status().message()),
                                     {{"\n", "; "}})
              << std::endl;
  }
  return absl::OkStatus();
}

}  // namespace

}  // namespace quorate

int main(int argc, char** argv) {
  const absl::Status served = quorate::ServeCounter({argv + 1, argv + argc});
  std::cerr << served << std::endl;
  return served.ok() ? 0 : 1;
}
