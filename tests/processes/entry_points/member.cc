#include "entry_point.h"
#include "ledger.h"
#include "quorate/quorum_member.h"

namespace quorate::entry_points {
namespace {

class MemberEntry final : public EntryPoint {
 public:
  absl::Status Open(const Settings& settings) override {
    QuorumMemberOptions options;
    settings.Fill(&options);
    settings.FillAdmin(&options);
    settings.FillGroup(&options.quorum);
    options.http = StatusServer(settings.Text("http"));
    ledger_ = NewLedger(settings.Database(settings.Text("data") + "-database"));
#ifdef QUORATE_HAS_SQL_LEDGER
    if (settings.Has("schema")) ledger_ = NewSqlScript(settings);
#endif
#ifdef QUORATE_HAS_ROCKS_LEDGER
    if (settings.Has("rocksdb")) ledger_ = NewRocksLedger(settings.Text("data") + "-database");
#endif
    Attach(ledger_, &options);
    options.digest = [this] { return DigestOf(ledger_); };
    options.clients = RemoteClients{.query = ledger_.query};
    options.on_fault = [](const absl::Status&) { Pass("on_fault"); };
    if (settings.Has("authorize")) {
      options.authorize = [](const MemberAccess& access) {
        return access.principal ==
               (access.operation == MemberAccess::Operation::kJoin ? "User:CN=member" : "User:CN=alice");
      };
    }
    auto member = (settings.Has("without_grpc") ? QuorumMember::OpenTcp : QuorumMember::Open)(std::move(options));
    if (!member.ok()) return member.status();
    member_ = *std::move(member);
    member_->node()->WatchLeadership([](const Leadership&) { Pass("watcher"); });
    return absl::OkStatus();
  }
  absl::Status WaitUntilReady(absl::Duration timeout) override { return member_->WaitUntilReady(timeout); }
  absl::Status WaitUntilInSync(absl::Duration timeout) override { return member_->WaitUntilInSync(timeout); }
  absl::Status Shutdown() override { return member_->Shutdown(kCallTimeout); }
  void Write(int, std::string record, AnswerDone done) override { member_->Write(std::move(record), std::move(done)); }
  Answer Read(int, const std::string& question) override {
    return member_->Read([&] { return ledger_.query(question); });
  }
  NodeId Leader(int) override { return member_->node()->Describe().leader; }
  std::shared_ptr<QuorumNode> Group(int) override { return {member_, member_->node()}; }
  absl::Status Move(const std::vector<std::string>& arguments) override {
    return member_->SetMembers(arguments.at(0), {.timeout = kCallTimeout});
  }

 private:
  ReplicaMachine ledger_;
  std::shared_ptr<QuorumMember> member_;
};

}  // namespace

std::unique_ptr<EntryPoint> NewMember() { return std::make_unique<MemberEntry>(); }

}  // namespace quorate::entry_points
