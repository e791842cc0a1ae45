// A member on SQLite that reads through views while it writes. sqlite_views.py steers it by lines on its standard
// input.
#include <sqlite3.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <future>
#include <iostream>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "quorate/log_sinks.h"
#include "quorate/quorum_member.h"
#include "quorate/sqlite_state_machine.h"

namespace quorate {
namespace {

constexpr absl::Duration kLongCall = absl::Minutes(10);
constexpr char kTables[] =
    "CREATE TABLE owners (id INTEGER PRIMARY KEY); INSERT INTO owners VALUES (1);"
    "CREATE TABLE bulk (id INTEGER PRIMARY KEY, owner REFERENCES owners, text);"
    "CREATE TABLE writes (id INTEGER PRIMARY KEY)";
constexpr char kAddMegabyte[] =
    "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 1000) "
    "INSERT INTO bulk SELECT NULL, 1, printf('%1000d', i) FROM c";
// Reads all rows again and again, and gives each different result.
constexpr char kReport[] =
    "WITH RECURSIVE passes(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM passes WHERE report_goes_on()) "
    "SELECT DISTINCT (SELECT sum(length(text)) / 1000000 FROM bulk WHERE n), (SELECT count(*) FROM writes WHERE n) "
    "FROM passes";

class ReportedDatabase final : public SqliteStateMachine {
 public:
  explicit ReportedDatabase(const std::string& directory)
      : SqliteStateMachine({.directory = directory,
                            .migrations = {kTables, "CREATE TABLE later (id INTEGER PRIMARY KEY)"},
                            .set_up = AddFunction}) {}

  absl::Status ApplyRecord(const CommittedRecord& record) override {
    ++records_;
    records_.notify_all();
    return RunSql(std::string(record.data)).status();
  }

  // The digest begins only after further records, so a comparison that holds up Apply never ends.
  absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() override {
    absl::StatusOr<DeferredAnswer> digest = DigestFromView();
    if (!digest.ok() || *digest == nullptr) return absl::InternalError("there is no view");
    return [this, goal = records_ + 10, digest = *std::move(digest)]() mutable {
      for (int64_t seen = records_; seen < goal; seen = records_) records_.wait(seen);
      return std::move(digest)();
    };
  }
  absl::StatusOr<std::string> DigestForComparison() override { return absl::InternalError("it would hold up Apply"); }

  static inline std::atomic<bool> report_goes_on{false};

 private:
  static absl::Status AddFunction(sqlite3* db) {
    const auto call = [](sqlite3_context* context, int, sqlite3_value**) {
      sqlite3_result_int(context, report_goes_on ? 1 : 0);
    };
    sqlite3_create_function(db, "report_goes_on", 0, SQLITE_UTF8, nullptr, call, nullptr, nullptr);
    return absl::OkStatus();
  }

  std::atomic<int64_t> records_{0};
};

class ViewCommands {
 public:
  ViewCommands(QuorumMember* member, ReportedDatabase* database) : member_(*member), database_(*database) {}

  absl::StatusOr<std::string> Run(const std::string& command) {
    const auto text = [](const absl::Status& status) { return status.ok() ? absl::StatusOr<std::string>("") : status; };
    const QuorumDescription description = member_.node()->Describe();
    if (command == "ready") return text(member_.WaitUntilReady(absl::Seconds(1)));
    if (command == "leader") return absl::StrCat(description.leader.value(), " ", description.epoch.value());
    if (command == "fill") return member_.Write(kAddMegabyte, kLongCall);
    if (command == "schema") return member_.Read([&] { return absl::StrCat(database_.applied_migrations()); });
    if (command == "write") return text(StartWriting());
    if (command == "writes") return TakeFigures();
    if (command == "report") return text(StartReport());
    if (command == "finish") {
      ReportedDatabase::report_goes_on = false;
      return report_.get();
    }
    if (command == "stop") {
      writer_ = {};
      member_.Shutdown(absl::Minutes(1)).IgnoreError();
      return report_.get();
    }
    if (command != "compare") return absl::InvalidArgumentError("unknown command");
    const absl::StatusOr<ReplicaComparison> compared = member_.CompareReplicas(kLongCall);
    if (!compared.ok()) return compared.status();
    return compared->AllAgree() ? text(absl::OkStatus()) : absl::InternalError(compared->ToString());
  }

 private:
  absl::Status StartWriting() {
    writer_ = std::jthread([this](const std::stop_token& stop) {
      // The pause leaves the processors to the tests that run beside this one.
      std::mutex pause_mutex;
      std::condition_variable_any stopped;
      std::unique_lock<std::mutex> pause(pause_mutex);
      while (!stopped.wait_for(pause, stop, std::chrono::milliseconds(10), [&] { return stop.stop_requested(); })) {
        const auto began = std::chrono::steady_clock::now();
        const absl::Status status = member_.Write("INSERT INTO writes VALUES (NULL)", kLongCall).status();
        const std::lock_guard<std::mutex> lock(mutex_);
        ++writes_;
        failure_.Update(status);
        longest_ = std::max(longest_, absl::FromChrono(std::chrono::steady_clock::now() - began));
      }
    });
    return absl::OkStatus();
  }

  // The number of writes since the last call, and the longest one in milliseconds.
  absl::StatusOr<std::string> TakeFigures() {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!failure_.ok()) return failure_;
    return absl::StrCat(std::exchange(writes_, 0), " ", absl::ToInt64Milliseconds(std::exchange(longest_, {})));
  }

  absl::Status StartReport() {
    const absl::StatusOr<SqliteView> view = member_.Read([&] { return database_.View(); }, kLongCall);
    if (!view.ok()) return view.status();
    ReportedDatabase::report_goes_on = true;
    report_ = std::async(std::launch::async, [view = *view]() -> absl::StatusOr<std::string> {
      const absl::StatusOr<SqlRows> rows = view.RunSql(kReport);
      if (!rows.ok()) return rows.status();
      return absl::StrCat("results=", rows->size(), " megabytes=", rows->front()[0].integer());
    });
    return absl::OkStatus();
  }

  QuorumMember& member_;
  ReportedDatabase& database_;
  std::mutex mutex_;
  int64_t writes_ = 0;
  absl::Duration longest_;
  absl::Status failure_;
  std::future<absl::StatusOr<std::string>> report_;
  std::jthread writer_;
};

absl::Status ServeViews(const std::vector<std::string>& arguments) {
  if (arguments.size() != 4) return absl::InvalidArgumentError("usage: MEMBERS ID DIRECTORY MIGRATIONS_MAX");
  ReportedDatabase database(arguments[2]);
  QuorumMemberOptions options;
  options.cluster_name = "views";
  options.members = arguments[0];
  options.id = NodeId(std::stoi(arguments[1]));
  options.storage.path = arguments[2] + "/quorum";
  options.quorum.migrations_max = std::stoi(arguments[3]);
  options.disk_state_machine = &database;
  options.log_sink = StderrLogSink();
  const auto member = QuorumMember::OpenTcp(std::move(options));
  if (!member.ok()) return member.status();
  ViewCommands commands(member->get(), &database);
  for (std::string command; std::cin >> command;) {
    const absl::StatusOr<std::string> answer = commands.Run(command);
    std::cout << absl::StrReplaceAll(answer.ok() ? "ok " + *answer : absl::StrCat("error ", answer.status().message()),
                                     {{"\n", "; "}})
              << std::endl;
  }
  ReportedDatabase::report_goes_on = false;
  return absl::OkStatus();
}

}  // namespace
}  // namespace quorate

int main(int argc, char** argv) {
  const absl::Status served = quorate::ServeViews({argv + 1, argv + argc});
  std::cerr << served << std::endl;
  return served.ok() ? 0 : 1;
}
