// The application of three_releases.py. Release 2 adds a column and a kind of record, and release 3 rebuilds a table.
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "entry_point.h"
#include "ledger.h"
#include "quorate/cluster_member.h"
#include "quorate/quorum_member.h"
#include "quorate/sqlite_state_machine.h"
#include "quorate/status.h"

namespace quorate::entry_points {
namespace {

std::vector<std::string> MigrationsOf(const Settings& settings) {
  std::vector<std::string> migrations = {
      "CREATE TABLE orders (id INTEGER PRIMARY KEY, placed DEFAULT CURRENT_TIMESTAMP);"
      "CREATE TABLE items (of_order REFERENCES orders ON DELETE CASCADE, word TEXT CHECK (word <> 'forbidden'));"
      "CREATE INDEX by_order ON items (of_order)",
      "ALTER TABLE orders ADD COLUMN rush INTEGER",
      // The broken release forgets that the first release's orders have NULL there.
      absl::StrCat(
          "CREATE TABLE rebuilt (id INTEGER PRIMARY KEY, placed DEFAULT CURRENT_TIMESTAMP, rush NOT NULL DEFAULT 0);"
          "INSERT INTO rebuilt SELECT id, placed, ",
          settings.Has("broken") ? "rush" : "coalesce(rush, 0)",
          " FROM orders; DROP TABLE orders; ALTER TABLE rebuilt RENAME TO orders")};
  migrations.resize(static_cast<size_t>(settings.Number("release")));
  return migrations;
}

class Orders final : public SqliteStateMachine {
 public:
  Orders(const std::string& directory, const Settings& settings)
      : SqliteStateMachine({.directory = directory, .migrations = MigrationsOf(settings)}),
        release_(settings.Number("release")) {}

  Answer Query(absl::string_view question) {
    if (question == "schema") return absl::StrCat(applied_migrations());
    const absl::StatusOr<SqlRows> rows =
        RunSql("SELECT coalesce(word, 'NONE') FROM orders LEFT JOIN items ON id = of_order");
    if (!rows.ok()) return rows.status();
    std::string words;
    for (const SqlRow& row : *rows) AppendFirstWord(row.front().text(), &words);
    return words;
  }

  absl::Status ApplyLoggedMigration(const LoggedMigration& migration) override {
    absl::Status status = SqliteStateMachine::ApplyLoggedMigration(migration);
    if (migration.refusal->ok()) Pass("migration");
    return status;
  }

 private:
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    absl::string_view word = record.data;
    const bool is_rush = absl::ConsumePrefix(&word, "rush:");
    if (is_rush && release_ < 2) return absl::InvalidArgumentError("an unknown record");
    if (record.result != nullptr) *record.result = std::string(word);
    if (Strike("forgets") != 0) return absl::OkStatus();
    const bool keeps_rush = is_rush && applied_migrations() >= 2;
    const absl::Status placed =
        RunSql(keeps_rush ? "INSERT INTO orders (rush) VALUES (1)" : "INSERT INTO orders DEFAULT VALUES").status();
    return placed.ok() ? RunSql("INSERT INTO items VALUES (last_insert_rowid(), ?)", {word}).status() : placed;
  }

  const int release_;
};

class ReleaseEntry final : public EntryPoint {
 public:
  absl::Status Open(const Settings& settings) override {
    return settings.Text("kind") == "member" ? OpenMember(settings) : OpenCluster(settings);
  }
  absl::Status WaitUntilReady(absl::Duration timeout) override {
    return member_ ? member_->WaitUntilReady(timeout) : cluster_->WaitUntilReady(timeout);
  }
  absl::Status WaitUntilInSync(absl::Duration timeout) override {
    return member_ ? member_->WaitUntilInSync(timeout) : cluster_->WaitUntilInSync(timeout);
  }
  absl::Status Shutdown() override {
    return member_ ? member_->Shutdown(kCallTimeout) : cluster_->Shutdown(kCallTimeout);
  }
  void Write(int partition, std::string record, AnswerDone done) override {
    const WriteOptions options{.host_version = record.starts_with("rush:") ? 2 : 0};
    if (member_) return member_->Write(std::move(record), options, std::move(done));
    cluster_->Write(kTopic, keys_.at(static_cast<size_t>(partition)), std::move(record), options, std::move(done));
  }
  Answer Read(int partition, const std::string& question) override {
    if (member_) return member_->Read([&] { return orders_->Query(question); });
    return cluster_->Query(kTopic, keys_.at(static_cast<size_t>(partition)), question);
  }
  NodeId Leader(int partition) override {
    return member_ ? member_->node()->Describe().leader : LeaderIn(*cluster_->node()->image(), partition);
  }
  std::shared_ptr<QuorumNode> Group(int) override { return {member_, member_ ? member_->node() : nullptr}; }

 private:
  static void Configure(const Settings& settings, QuorumOptions* group) {
    settings.FillGroup(group);
    group->host_version = settings.Number("release");
    if (settings.Has("hold")) group->migrations_max = settings.Number("hold");
  }

  absl::Status OpenMember(const Settings& settings) {
    QuorumMemberOptions options;
    settings.Fill(&options);
    Configure(settings, &options.quorum);
    options.http = StatusServer(settings.Text("http"));
    orders_ = std::make_unique<Orders>(settings.Text("data") + "-database", settings);
    options.disk_state_machine = orders_.get();
    options.clients = RemoteClients{.query = [this](absl::string_view question) { return orders_->Query(question); }};
    auto member = QuorumMember::Open(std::move(options));
    if (!member.ok()) return member.status();
    member_ = *std::move(member);
    return absl::OkStatus();
  }

  absl::Status OpenCluster(const Settings& settings) {
    keys_ = KeysOf(settings.Number("partitions"));
    ClusterMemberOptions options;
    settings.Fill(&options);
    options.http = StatusServer(settings.Text("http"));
    options.address.host = "127.0.0.1";
    options.address.port = static_cast<uint16_t>(settings.Number("port"));
    options.topics = {
        {.name = kTopic,
         .partitions = settings.Number("partitions"),
         .replicas = 3,
         .state_machines =
             [settings](const ReplicaInfo& replica) { return std::make_unique<Orders>(replica.directory, settings); },
         .configure_group = [settings](QuorumOptions& group) { Configure(settings, &group); }}};
    options.configure = [settings](NodeOptions& node) {
      if (settings.Has("version")) node.quorate_version_max = static_cast<int16_t>(settings.Number("version"));
    };
    auto cluster = ClusterMember::Open(std::move(options));
    if (!cluster.ok()) return cluster.status();
    cluster_ = *std::move(cluster);
    return absl::OkStatus();
  }

  std::vector<std::string> keys_;
  std::unique_ptr<Orders> orders_;
  std::shared_ptr<QuorumMember> member_;  // or else the next
  std::unique_ptr<ClusterMember> cluster_;
};

}  // namespace

std::unique_ptr<EntryPoint> NewRelease() { return std::make_unique<ReleaseEntry>(); }

}  // namespace quorate::entry_points
