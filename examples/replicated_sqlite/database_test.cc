// Tests the state machine: with quorate's conformance suite, and with SQL that must fail without doing harm.
#include "database.h"

#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <stdexcept>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/testing/disk_state_machine_conformance.h"

namespace {

class Fixture : public quorate::testing::DiskStateMachineFixture {
 public:
  Fixture() {
    if (mkdtemp(directory_.data()) == nullptr) throw std::runtime_error("can't make " + directory_);
  }
  ~Fixture() override { std::filesystem::remove_all(directory_); }

  std::string scratch_directory() const override { return directory_; }
  std::unique_ptr<quorate::DiskStateMachine> Make(const std::string& directory) override {
    return std::make_unique<sql::Database>(directory);
  }
  std::string Record(int index) override {
    if (index == 0) return "CREATE TABLE numbers (id INTEGER PRIMARY KEY, value)";
    return absl::StrCat("INSERT INTO numbers (value) VALUES (", index, ") RETURNING id");
  }
  absl::StatusOr<std::string> Dump(quorate::DiskStateMachine& machine) override {
    return static_cast<sql::Database&>(machine).Query("SELECT * FROM numbers ORDER BY id");
  }

 private:
  std::string directory_ = std::filesystem::temp_directory_path() / "replicated-sqlite-XXXXXX";
};

// The record must fail, and leave the records before and after it in the same commit alone.
absl::Status FailsAlone(const std::string& directory, const std::string& text) {
  sql::Database database(directory);
  std::string result;
  const auto record = [](absl::string_view data, std::string* result = nullptr) {
    return quorate::CommittedRecord{quorate::Offset(0), quorate::Epoch(1), data, result};
  };
  absl::Status status = database.Open().status();
  if (status.ok()) {
    status = database.Apply({record("CREATE TABLE t (a UNIQUE); INSERT INTO t VALUES (1)"),
                             record("INSERT INTO t VALUES (5); " + text, &result), record("INSERT INTO t VALUES (2)")});
  }
  if (status.ok()) status = database.Commit("note");
  if (!status.ok()) return status;
  database.Query(text).IgnoreError();  // nor may it change anything as a read
  const std::string rows = database.Query("SELECT a FROM t ORDER BY a").value_or("no answer");
  if (absl::StartsWith(result, "error: ") && rows == "1\n2\nok") return absl::OkStatus();
  return absl::InternalError(absl::StrCat("the result is '", result, "', and the table has '", rows, "'"));
}

}  // namespace

int main() {
  auto tests = quorate::testing::DiskStateMachineConformance();
  for (const std::string text : {
           "no SQL",
           "INSERT INTO t VALUES (1)",
           "INSERT OR ROLLBACK INTO t VALUES (1)",
           "INSERT INTO t VALUES (random())",
           "INSERT INTO t VALUES (datetime('now'))",
           "CREATE TABLE u (a, b DEFAULT CURRENT_TIMESTAMP); INSERT INTO u (a) VALUES (1)",
           "INSERT INTO t SELECT file FROM pragma_database_list",
           "INSERT INTO t SELECT note FROM quorate_note",
           "DROP TABLE quorate_note",
           "INSERT INTO t (rowid, a) VALUES (9223372036854775807, 3)",
           "UPDATE t SET rowid = 9223372036854775807 WHERE a = 1",
           "CREATE TABLE u (a INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO u VALUES (9223372036854775807), (NULL)",
           "CREATE TABLE u (a INTEGER PRIMARY KEY AUTOINCREMENT); UPDATE sqlite_sequence SET seq = 9223372036854775807",
           "CREATE TABLE u (a INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO sqlite_sequence VALUES ('u', 1)",
           "SELECT fts3_tokenizer('simple')",
           "SELECT fts5(1)",
           "CREATE TEMP TABLE u (a)",
           "CREATE TEMP TRIGGER u AFTER INSERT ON t BEGIN DELETE FROM t; END",
           "COMMIT",
           "RELEASE record",
           "PRAGMA query_only = ON",
           "ATTACH ':memory:' AS other",
           "VACUUM",
           "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) INSERT INTO t SELECT count(*) FROM n",
       }) {
    tests.push_back({text, [text](auto& fixture) { return FailsAlone(fixture.scratch_directory(), text); }});
  }
  int failures = 0;
  for (const auto& test : tests) {
    Fixture fixture;
    const absl::Status status = test.run(fixture);
    std::cout << test.name << ": " << status << "\n";
    failures += !status.ok();
  }
  return failures == 0 ? 0 : 1;
}
