#include <utility>

#include "faults.h"
#include "ledger.h"
#include "quorate/sqlite_state_machine.h"

namespace quorate::entry_points {
namespace {

// Large records go into a table that small writes don't touch, so that damage in it strikes only the queries.
class SqlLedger final : public SqliteStateMachine {
 public:
  explicit SqlLedger(const std::string& database)
      : SqliteStateMachine({.directory = database,
                            .schema = "CREATE TABLE small (record); CREATE TABLE large (record)",
                            .migrations = {""}}) {}

  absl::StatusOr<std::string> Query(absl::string_view) {
    const absl::StatusOr<SqlRows> rows = RunSql("SELECT record FROM small UNION ALL SELECT record FROM large");
    if (!rows.ok()) return rows.status();
    std::string words;
    for (const SqlRow& row : *rows) AppendFirstWord(row.front().text(), &words);
    return words;
  }

  absl::StatusOr<OpenedDatabase> Open() override {
    Pass("open");
    return SqliteStateMachine::Open();
  }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    Pass("capture");
    return SqliteStateMachine::CaptureSnapshot();
  }
  absl::Status Commit(absl::string_view note) override {
    Pass("commit");
    return SqliteStateMachine::Commit(note);
  }
  absl::Status Sync() override {
    Pass("database_sync");
    return SqliteStateMachine::Sync();
  }
  void Checkpoint(const std::string& directory, Done done) override {
    Pass("checkpoint");
    SqliteStateMachine::Checkpoint(directory, std::move(done));
  }
  absl::Status Install(const std::string& directory) override {
    Pass("install");
    return SqliteStateMachine::Install(directory);
  }
  absl::Status ProbeDatabaseFiles() override {
    Pass("probe");
    return SqliteStateMachine::ProbeDatabaseFiles();
  }

 private:
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    if (record.result != nullptr) AppendFirstWord(record.data, record.result);
    // A load's blank records share one row. The database would grow with the load's length, and so would each refill.
    if (record.data.find_first_not_of(' ') == absl::string_view::npos)
      return RunSql("REPLACE INTO large (rowid, record) VALUES (0, ?)", {record.data}).status();
    const std::string table = record.data.size() < 100 ? "small" : "large";
    return RunSql("INSERT INTO " + table + " VALUES (?)", {record.data}).status();
  }
};

}  // namespace

ReplicaMachine NewSqlLedger(const std::string& database) { return std::make_unique<SqlLedger>(database); }

}  // namespace quorate::entry_points
