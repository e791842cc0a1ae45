// Applies random SQL to replicas that differ in batching, restarts, installs, reads, time zone and clock. Their results
// and digests must be equal, and none may halt or count as damaged. Some replicas act as leaders: they try records that
// never enter the log, undo those, and keep other trials. With an odd seed, the second rules begin at migration 2.
// Every second pair of seeds has a key at offset 120.
//
// QUORATE_SQL_SEEDS=FIRST..LAST chooses the seeds. QUORATE_SQL_TRACE=FILE gets the results, to compare two releases of
// SQLite.
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <fstream>
#include <map>
#include <memory>
#include <optional>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "base/xoshiro.h"
#include "service/databases/sql_replica.h"

namespace quorate::databases_test {
namespace {

SqlTexts PropertyMigrations(bool has_rules_2) {
  const std::string rewind = "DELETE FROM sqlite_sequence WHERE seq = 9223372036854775807;";
  const std::string newer = !has_rules_2 ? "" : R"(
      PRAGMA recursive_triggers = ON; CREATE TEMP TABLE copy (id INTEGER PRIMARY KEY AUTOINCREMENT, a);
      INSERT INTO copy (a) SELECT a FROM docs; DROP TABLE copy;)";
  return {R"(
      CREATE TABLE parent (id INTEGER PRIMARY KEY, a UNIQUE, b DEFAULT CURRENT_TIMESTAMP);
      CREATE TABLE child (a REFERENCES parent ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED, b DEFAULT (random()));
      CREATE TABLE events (id INTEGER PRIMARY KEY AUTOINCREMENT, a CHECK (a IS NOT 3), b);
      CREATE INDEX by_month ON events (date(a, 'start of month'), date(b));
      CREATE TABLE docs (a PRIMARY KEY ON CONFLICT ROLLBACK, b) WITHOUT ROWID;
      CREATE INDEX by_key ON docs (json_extract(b, '$.k'));
      CREATE VIRTUAL TABLE words USING fts5 (a, b);
      CREATE VIRTUAL TABLE boxes USING rtree (id, a, b);
      CREATE TABLE notes (id INTEGER PRIMARY KEY AUTOINCREMENT, a UNIQUE, b);
      CREATE VIRTUAL TABLE search USING fts5 (a, b, content = notes, content_rowid = id);
      CREATE TRIGGER noted AFTER INSERT ON notes BEGIN
        INSERT INTO search (rowid, a, b) VALUES (new.id, new.a, new.b); END;
      CREATE TRIGGER unnoted AFTER DELETE ON notes BEGIN
        INSERT INTO search (search, rowid, a, b) VALUES ('delete', old.id, old.a, old.b); END;
      CREATE TRIGGER boxed AFTER INSERT ON docs BEGIN INSERT INTO boxes (a, b) VALUES (1, length(new.a)); END;
      CREATE TRIGGER audit AFTER UPDATE ON child BEGIN INSERT INTO events (a, b) VALUES (changes(), random()); END)",
          rewind + newer + R"(
      CREATE TABLE next (id INTEGER PRIMARY KEY, a UNIQUE, b DEFAULT (datetime('now', '+1 day')), c);
      INSERT INTO next SELECT id, a, b, random() FROM parent; DROP TABLE parent; ALTER TABLE next RENAME TO parent)",
          rewind + "ANALYZE; UPDATE events SET b = julianday()"};
}

// "$x" stands for a random one of the rule x.
std::string DrawSql(absl::string_view pattern, Random& random) {
  static const std::map<char, std::vector<const char*>> rules = {
      {'r',
       {"$s", "$s", "$s;;$s", "$w;;$s;;$s", "client:$s", "client:$w; $s", "client:$w;$l", "$y", "$y;;$s",
        "client:$y; $z"}},
      // Virtual tables, and the ends of the integers.
      {'y',
       {"INSERT $o INTO notes (a, b) VALUES ($n, $n)", "REPLACE INTO notes VALUES ($n, $n, '$n $n')",
        "INSERT INTO notes VALUES ($i, $n, $n) ON CONFLICT (a) DO UPDATE SET b = $n", "DELETE FROM notes WHERE a = $n",
        "DELETE FROM $t WHERE rowid > 9999;;DELETE FROM sqlite_sequence",
        "INSERT OR IGNORE INTO events VALUES ($i, 3, 0)", "INSERT $o INTO $t (rowid, a, b) VALUES ($i, $n, $i)",
        "INSERT INTO words VALUES ('$n $n', $n), ($n, '$n $n $n')", "$k", "$k", "$k",
        "INSERT INTO events (b) SELECT rowid FROM search('$n') ORDER BY rank",
        "INSERT INTO words (words, rank) VALUES ('rank', 'bm25($n, 0.$n)');;$k;;SELECT json($v)",
        "SAVEPOINT mine;;INSERT INTO search (search, rank) VALUES ('rank', 'bm25(0.$n, $n)');;ROLLBACK TO mine",
        "INSERT INTO words (words, rank) VALUES ($g, $n + 1)", "INSERT INTO search (search) VALUES ($h)",
        "UPDATE boxes SET b = b + $n WHERE a < $i",
        "DELETE FROM boxes WHERE id IN (SELECT id FROM boxes WHERE b > $n)"}},
      // An R-tree of several nodes. The order of its rows follows from the log only under the second rules.
      {'b',
       {"WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < $n9) $a",
        "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 9$n) $a;;SELECT json($v)",
        "DELETE FROM boxes WHERE a BETWEEN $n0 AND $n0 + 40;;SELECT group_concat(id) FROM boxes WHERE a > 0"}},
      {'a', {"INSERT INTO boxes SELECT NULL, i * $n7 % 101, 101 + i FROM n"}},
      {'k',
       {"SELECT rowid, round(rank, 9) FROM words('$n') ORDER BY rank LIMIT 3",
        "SELECT rowid, round(rank, 9) FROM search('$n OR $n') ORDER BY rank LIMIT 3", "SELECT * FROM search('$n')",
        "SELECT count(*) FROM boxes WHERE a <= $n AND b >= $n"}},
      {'g', {"'automerge'", "'crisismerge'", "'merge'"}},
      {'h', {"'rebuild'", "'optimize'", "'integrity-check'", "'delete-all'"}},
      {'i', {"9223372036854775807", "9223372036854775807", "9223372036854775806", "(-9223372036854775807 - 1)", "-1"}},
      // The first replica sets EDGE so that the record just fits within the step limit, or just doesn't.
      {'z',
       {"$w", "$k", "$k",
        "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < EDGE) SELECT count(*) FROM n"}},
      {'s', {"$w", "$w", "$w", "$w", "$w", "$q", "$q", "$q", "$d", "$d", "$x"}},
      {'w',
       {"INSERT $o INTO $t (a, b) VALUES ($e, $e)", "INSERT $o INTO $t (a) VALUES ($n), ($e)",
        "INSERT INTO $t (a) VALUES ($n)", "INSERT INTO parent (a) VALUES (random()) RETURNING *",
        "INSERT $o INTO $t (a, b) SELECT $e, b FROM $t LIMIT 3", "INSERT $o INTO $t (rowid, a) VALUES ($v, $e)",
        "INSERT INTO parent (a) VALUES ($n) ON CONFLICT DO UPDATE SET b = $e", "UPDATE $o $t SET b = $e WHERE $c",
        "UPDATE $o $t SET a = $e WHERE $c", "DELETE FROM $t WHERE $c"}},
      {'q',
       {"SELECT $e, $e", "SELECT * FROM $t LIMIT 5", "SELECT a FROM $t WHERE $c ORDER BY random() LIMIT 2",
        "SELECT count(*), sum(a) FROM $t", "SELECT x.a, y.b FROM $t x JOIN $t y USING (a) LIMIT 4",
        "SELECT rowid FROM words WHERE words MATCH '$n' ORDER BY rank", "SELECT * FROM seen LIMIT 2",
        "SELECT last_insert_rowid(), changes()", "SELECT name FROM sqlite_schema", "PRAGMA table_info($t)"}},
      {'d',
       {"CREATE TABLE extra (a, b DEFAULT ($e))", "CREATE TABLE extra (a UNIQUE, b CHECK ($e))", "DROP TABLE extra",
        "ALTER TABLE extra ADD c$n DEFAULT $n", "ALTER TABLE extra RENAME b TO c", "CREATE INDEX i$n ON $t (b, a)",
        "CREATE INDEX i$n ON extra (datetime(a, $m))", "DROP INDEX i$n", "CREATE VIEW seen AS SELECT $e",
        "DROP VIEW seen", "CREATE TRIGGER g$n AFTER INSERT ON extra BEGIN UPDATE events SET b = $e WHERE $c; END",
        "CREATE TRIGGER g$n BEFORE DELETE ON $t WHEN random() % 2 BEGIN SELECT RAISE(ROLLBACK, 'kept'); END",
        "DROP TRIGGER g$n", "PRAGMA user_version = $n", "SAVEPOINT mine", "ROLLBACK TO mine"}},
      {'x',
       {"no SQL",
        "SELECT nothing_here",
        "COMMIT",
        "ROLLBACK",
        "BEGIN",
        "VACUUM",
        "ANALYZE",
        "REINDEX",
        "PRAGMA foreign_keys = OFF",
        "PRAGMA defer_foreign_keys = ON",
        "PRAGMA reverse_unordered_selects = ON",
        "PRAGMA page_count",
        "PRAGMA data_version",
        "PRAGMA schema_version",
        "SELECT * FROM pragma_database_list",
        "SELECT * FROM quorate_note",
        "SELECT count(*) FROM sqlite_stmt",
        "SELECT sum(unused) FROM dbstat",
        "CREATE TEMP TABLE extra (a, b)",
        "ATTACH '' AS other",
        "DELETE FROM words_data",
        "DELETE FROM sqlite_stat1"}},
      {'l', {"$w", "$q", "WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) INSERT INTO $t (a) SELECT max(i) FROM n"}},
      // Only for trials, which stop them.
      {'u',
       {"$r", "$r", "$y", "$b", "$d;;$u", "$y;;$u",
        "$w;;WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT max(i) FROM n",
        "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) INSERT INTO $t (a, b) SELECT 9 + i, zeroblob(9000) FROM "
        "n",
        "client:CREATE VIRTUAL TABLE terms USING fts5vocab (words, row); INSERT INTO words (rowid, a) SELECT random(), "
        "term FROM terms",
        "INSERT INTO words (words, rank) VALUES ('rank', 'bm25(0.$n, $n)');;$k"}},
      {'e', {"$v", "$v", "$n", "$n", "$f", "$f", "$e + $e", "$e || $e"}},
      {'f',
       {"random()", "abs(random()) % 5", "hex(randomblob($n))", "CURRENT_TIMESTAMP", "julianday()", "datetime($v)",
        "datetime('now', $m)", "strftime('%s', $v, $m)", "last_insert_rowid()", "changes()", "total_changes()",
        "json($v)", "abs($v)", "pow($n, 0.$n)", "ln($v)"}},
      {'v',
       {"$n", "$n", "NULL", "0.5", "'now'", "'2020-02-29 23:00'", "'{\"k\": $n}'", "'{k: 1}'", "'{oops'", "x'00ff'",
        "9223372036854775807", "(-9223372036854775807 - 1)", "printf('%.5000c', 'x')"}},
      {'m', {"'+$n days'", "'start of month'", "'localtime'", "'u' || 'tc'", "'auto'"}},
      {'c', {"a = $n", "b > $e", "random() % 3 = 0", "a = $e"}},
      {'o', {"", "", "", "OR IGNORE", "OR REPLACE", "OR FAIL", "OR ROLLBACK"}},
      {'t', {"parent", "parent", "child", "child", "events", "docs", "words", "boxes", "extra"}},
      {'n', {"1", "2", "3", "4", "5"}},
  };
  std::string text;
  for (size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] != '$') {
      text += pattern[i];
      continue;
    }
    const std::vector<const char*>& choices = rules.at(pattern[++i]);
    text += DrawSql(choices[random.Below(choices.size())], random);
  }
  return text;
}

// A time zone and a clock for this process.
class SqlSurroundings {
 public:
  SqlSurroundings(const char* zone, int days_ahead) {
    if (const char* const old = std::getenv("TZ")) zone_ = old;
    setenv("TZ", zone, 1);
    tzset();
    julian_ms = (2'460'000LL + days_ahead) * 86'400'000;
    static sqlite3_vfs vfs = *usual_;
    vfs.zName = "other-clock";
    vfs.xCurrentTimeInt64 = [](sqlite3_vfs*, sqlite3_int64* now) { return *now = julian_ms += 777, SQLITE_OK; };
    sqlite3_vfs_register(&vfs, 1);
  }
  ~SqlSurroundings() {
    sqlite3_vfs_register(usual_, 1);
    zone_.has_value() ? setenv("TZ", zone_->c_str(), 1) : unsetenv("TZ");
    tzset();
  }

 private:
  static inline sqlite3_int64 julian_ms = 0;
  sqlite3_vfs* const usual_ = sqlite3_vfs_find(nullptr);
  std::optional<std::string> zone_;
};

struct SqlHabits {
  const char* zone;
  int days_ahead;
  uint64_t batch_max;
  uint64_t upset_percent;  // of the batches
  uint64_t trial_percent;  // likewise
  bool reconnects = true;  // false seeds a bug: a trial is only rolled back
};

class SqlLogRun {
 public:
  static constexpr int64_t kRecords = 400;
  static constexpr int64_t kRecordsPerMigration = 80;
  static constexpr int64_t kKeyOffset = 120;
  static constexpr int64_t kRecordsPerStretch = 40;  // no batch spans two

  SqlLogRun(SqlTexts& log, unsigned log_seed, const SqlHabits& habits, uint64_t seed)
      : log_(log),
        has_rules_2_(log_seed % 2 == 1),
        has_key_(log_seed % 4 >= 2),
        habits_(habits),
        surroundings_(habits.zone, habits.days_ahead),
        random_(seed) {}

  // Each record's result, and then the digest.
  SqlTexts Run() {
    Restart();
    while (replica_->next < kRecords) {
      const int64_t begin = replica_->next;
      if (begin % kRecordsPerMigration == 0) {
        Note(begin, {Migrate()});
        continue;
      }
      if (begin == kKeyOffset && has_key_) {
        Commit();
        Note(begin, {replica_->TakeKey()});
        continue;
      }
      const int64_t room = kRecordsPerStretch - begin % kRecordsPerStretch;
      const int64_t count = std::min(room, 1 + static_cast<int64_t>(random_.Below(habits_.batch_max)));
      if (absl::StrContains(log_[begin], "EDGE")) FindEdge(log_[begin]);
      const SqlTexts batch(log_.begin() + begin, log_.begin() + begin + count);
      Note(begin, random_.Below(100) < habits_.trial_percent ? Lead(batch) : WithHashes(replica_->ApplyAll(batch)));
      if (habits_.batch_max == 1 || random_.Below(3) != 0) Commit();
      if (random_.Below(100) < habits_.upset_percent) Upset();
      REQUIRE(replica_->ProbeDatabaseFiles() == absl::OkStatus());
    }
    Commit();
    // Newer releases of SQLite check this index too, and the records have let it get out of step.
    results_.push_back(replica_->Digest());
    REQUIRE(replica_->Write("INSERT INTO search (search) VALUES ('rebuild')") == "");
    sqlite3_exec(replica_->db(), "PRAGMA ignore_check_constraints = ON", nullptr, nullptr, nullptr);
    CHECK(replica_->Read("PRAGMA integrity_check;;PRAGMA foreign_key_check") == "ok");
    CHECK(replica_->applied_migrations() == 3);
    return results_;
  }

 private:
  void Commit() { REQUIRE(replica_->Conclude("") == ""); }

  // For the records that have just run.
  SqlTexts WithHashes(SqlTexts results) {
    Offset offset(replica_->next - std::ssize(results));
    for (std::string& result : results) {
      if (const uint64_t hash = replica_->HashOfChanges(offset, offset + 1)) absl::StrAppend(&result, " #", hash);
      ++offset;
    }
    return results;
  }

  void Undo(int64_t begin) {
    replica_->next = begin;
    if (habits_.reconnects) {
      REQUIRE(replica_->UndoTrial() == absl::OkStatus());
    } else {
      sqlite3_exec(replica_->db(), "ROLLBACK", nullptr, nullptr, nullptr);
      Commit();
    }
  }

  SqlTexts Lead(const SqlTexts& batch) {
    Commit();
    const int64_t begin = replica_->next;
    const SqlTexts lost = {DrawSql("$u", random_), DrawSql("$u", random_)};
    const std::string fate = replica_->TryAll(lost, SqlReplica::AfterChecks(300, 1 << 20))[0];
    INFO(lost[0] << " and " << lost[1] << " give " << fate);
    REQUIRE_FALSE(fate.starts_with("halt"));
    if (fate == "untried") {
      replica_->next = begin;
      return WithHashes(replica_->ApplyAll(batch));
    }
    Undo(begin);
    SqlTexts tried = WithHashes(replica_->TryAll(batch));
    if (random_.Below(2) == 0) {
      Commit();
      return tried;
    }
    Undo(begin);
    return WithHashes(replica_->ApplyAll(batch));
  }

  // Each attempt ends in a mistake, and so changes nothing.
  void FindEdge(std::string& text) {
    const auto with = [&](int rows) { return absl::StrReplaceAll(text, {{"EDGE", std::to_string(rows)}}); };
    int most = 0;
    for (int step = 8192; step > 0; step /= 2) {
      if (absl::StrContains(replica_->ApplyAll({with(most + step) + "; trial"})[0], "trial")) most += step;
      --replica_->next;
    }
    text = with(most + static_cast<int>(random_.Below(2)));
  }

  // Every other one fails, after some random SQL.
  std::string Migrate() {
    Commit();
    const int32_t number = replica_->applied_migrations() + 1;
    if (replica_->next / kRecordsPerMigration % 2 == 0) return replica_->Migrate(number);
    return replica_->Migrate(
        number, absl::StrCat(has_rules_2_ ? "SELECT quorate_rules_2_from(); PRAGMA reverse_unordered_selects = 1;" : "",
                             "ANALYZE;", absl::StripPrefix(log_[replica_->next], "client:").substr(0, 60), "; fail"));
  }

  void Note(int64_t offset, const SqlTexts& results) {
    for (const std::string& result : results) {
      INFO(offset << ": " << log_[offset] << " gives " << result);
      REQUIRE_FALSE(result.starts_with("halt"));
      if (offset == std::ssize(results_)) results_.push_back(result);
      REQUIRE(result == results_[offset++]);
    }
  }

  void Reopen() {
    const std::string note = replica_->Open().value().note;
    replica_->next = note.empty() ? 0 : std::stoll(note);
  }

  void Restart() {
    replica_ = std::make_unique<SqlReplica>(SqliteOptions{.directory = root_ / std::to_string(disks_),
                                                          .migrations = PropertyMigrations(has_rules_2_),
                                                          .client_steps_max = 100'000,
                                                          .rules_2_from = has_rules_2_ ? 2 : INT32_MAX});
    replica_->handles_errors = true;
    Reopen();
  }

  void Upset() {
    const uint64_t kind = random_.Below(10);
    if (kind < 3) return Restart();
    Commit();
    for (const char* read : {"$q", "$w", "$y", "client:$k", "client:$s", "client:$x"})
      replica_->Read(DrawSql(read, random_));
    if (kind > 4) return;
    const testing::TempDir copy;
    REQUIRE(AwaitCheckpoint(*replica_, copy.path()).ok());
    if (kind == 3) {
      ++disks_;
      Restart();
    }
    REQUIRE(replica_->Install(copy.path()) == absl::OkStatus());
    Reopen();
  }

  SqlTexts& log_;
  const bool has_rules_2_;
  const bool has_key_;
  const SqlHabits habits_;
  const SqlSurroundings surroundings_;
  const testing::TempDir root_;
  Xoshiro random_;
  int disks_ = 0;
  std::unique_ptr<SqlReplica> replica_;
  SqlTexts results_;
};

SqlTexts DrawSqlLog(unsigned seed, Random& random) {
  SqlTexts log;
  while (std::ssize(log) < SqlLogRun::kRecords) {
    const bool has_rules_2 = seed % 4 != 0 && std::ssize(log) > 2 * SqlLogRun::kRecordsPerMigration;
    log.push_back(DrawSql(has_rules_2 && random.Below(6) == 0 ? "$b" : "$r", random));
  }
  log.emplace_back("the digest");
  return log;
}

TEST_CASE("Random SQL shows a trial that is only rolled back") {
  bool differs = false;
  for (unsigned seed = 2; !differs && seed < 100; seed += 4) {
    Xoshiro random(seed);
    SqlTexts log = DrawSqlLog(seed, random);
    const SqlTexts expected = SqlLogRun(log, seed, {"UTC0", 0, 1, 0, 0}, random.Next()).Run();
    differs = SqlLogRun(log, seed, {"UTC0", 0, 1, 0, 100, /*reconnects=*/false}, random.Next()).Run() != expected;
  }
  CHECK(differs);
}

TEST_CASE("Random SQL gives equal results and digests on unlike replicas") {
  unsigned first = 1, last = 8;
  if (const char* const seeds = std::getenv("QUORATE_SQL_SEEDS"))
    REQUIRE(std::sscanf(seeds, "%u..%u", &first, &last) == 2);
  std::ofstream trace;
  if (const char* const path = std::getenv("QUORATE_SQL_TRACE")) trace.open(path);
  for (unsigned seed = first; seed <= last; ++seed) {
    INFO("QUORATE_SQL_SEEDS=" << seed << ".." << seed);
    Xoshiro random(seed);
    SqlTexts log = DrawSqlLog(seed, random);
    const SqlTexts expected = SqlLogRun(log, seed, {"UTC0", 0, 1, 0, 0}, random.Next()).Run();
    int refused = 0, applied = 0;
    for (size_t i = 0; i < log.size(); ++i) {
      trace << seed << " " << i << " " << log[i] << " => " << absl::CHexEscape(expected[i]) << "\n";
      refused += expected[i].starts_with("refused");
      applied += !expected[i].starts_with("refused") && !expected[i].starts_with("handled");
    }
    CHECK(std::min(refused, applied) > SqlLogRun::kRecords / 5);
    for (const SqlHabits& habits : {SqlHabits{"EAST-9", 400, 60, 10, 30}, SqlHabits{"WEST7", -9000, 6, 40, 50}}) {
      const SqlTexts results = SqlLogRun(log, seed, habits, random.Next()).Run();
      for (size_t i = 0; i < log.size(); ++i) {
        INFO(habits.zone << ", " << i << ": " << log[i]);
        REQUIRE(results[i] == expected[i]);
      }
    }
  }
}

}  // namespace
}  // namespace quorate::databases_test
