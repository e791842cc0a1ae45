#include <mutex>

#include "absl/strings/str_cat.h"
#include "entry_point.h"
#include "ledger.h"
#include "quorate/quorum_host.h"

namespace quorate::entry_points {
namespace {

class HostEntry final : public EntryPoint {
 public:
  absl::Status Open(const Settings& settings) override {
    settings_ = settings;
    for (int partition = 0; partition < settings.Number("partitions"); ++partition)
      ids_.push_back(*ParseClusterId(absl::StrCat(kTopic, "-", partition)));
    QuorumHostOptions options;
    settings.Fill(&options);
    settings.FillAdmin(&options);
    options.http = StatusServer(settings.Text("http"));
    if (settings.Has("level")) options.level_max = settings.Number("level");
    auto host = QuorumHost::Open(std::move(options));
    if (!host.ok()) return host.status();
    host_ = *std::move(host);
    host_->WatchGroups([this](const GroupEvent& event) { OnEvent(event); });
    return absl::OkStatus();
  }
  absl::Status Create() override { return host_->CreateGroups(ids_, *ParseMembers(settings_.Text("members"))); }
  absl::Status WaitUntilReady(absl::Duration timeout) override { return host_->WaitUntilReady(timeout); }
  absl::Status WaitUntilInSync(absl::Duration timeout) override { return host_->WaitUntilInSync(timeout); }
  absl::Status Shutdown() override { return host_->Shutdown(kCallTimeout); }

  void Write(int partition, std::string record, AnswerDone done) override {
    const std::shared_ptr<Replica> replica = Find(partition);
    if (replica == nullptr) return std::move(done)(NoReplica());
    replica->node->Write({.records = {std::move(record)}},
                         [done = std::move(done)](const absl::StatusOr<Proposed>& written) mutable {
                           std::move(done)(written.ok() ? Answer(written->results.front()) : written.status());
                         });
  }
  Answer Read(int partition, const std::string& question) override {
    const std::shared_ptr<Replica> replica = Find(partition);
    if (replica == nullptr) return NoReplica();
    return Await<Answer>([&](auto done) {
      replica->node->ReadBarrier(kCallTimeout, [&, done](const absl::StatusOr<Offset>& barrier) {
        done(barrier.ok() ? replica->ledger.query(question) : barrier.status());
      });
    });
  }
  NodeId Leader(int partition) override {
    const std::shared_ptr<Replica> replica = Find(partition);
    return replica == nullptr ? kNoNode : replica->node->Describe().leader;
  }
  std::shared_ptr<QuorumNode> Group(int partition) override {
    const std::shared_ptr<Replica> replica = Find(partition);
    return {replica, replica == nullptr ? nullptr : replica->node.get()};
  }
  absl::Status Move(const std::vector<std::string>& arguments) override {
    const NodeId from(std::stoi(arguments.at(0))), to(std::stoi(arguments.at(1)));
    return Await<absl::Status>([&](auto done) { host_->MoveGroup(ids_.front(), from, to, kCallTimeout, done); });
  }

 private:
  struct Replica {
    ReplicaMachine ledger;
    std::unique_ptr<QuorumNode> node;
  };

  static absl::Status NoReplica() { return MakeError(Reason::kNoLeader, Outcome::kNotApplied, "no replica is open"); }

  void OnEvent(const GroupEvent& event) {
    if (event.kind == GroupEvent::Kind::kRemoved) {
      if (const auto old = Exchange(event.group, nullptr)) old->node->Shutdown(absl::ZeroDuration()).IgnoreError();
      return host_->DeleteGroup(event.group).IgnoreError();
    }
    try {
      if (event.group == ids_.front()) Pass("factory");
    } catch (...) {
      return;
    }
    const auto replica = std::make_shared<Replica>();
    QuorumOptions options{.cluster_id = event.group,
                          .digest = [ledger = &replica->ledger] { return DigestOf(*ledger); }};
    settings_.FillGroup(&options);
    replica->ledger = NewLedger(settings_.Database(settings_.Text("data") + "-" + event.group.ToString()));
    GroupDependencies dependencies{.on_fault = [](const absl::Status&) { Pass("on_fault"); }};
    Attach(replica->ledger, &dependencies);
    auto node = host_->OpenGroup(options, std::move(dependencies));
    if (!node.ok()) return;
    replica->node = *std::move(node);
    replica->node->WatchLeadership([](const Leadership&) { Pass("watcher"); });
    Exchange(event.group, replica);
  }
  std::shared_ptr<Replica> Exchange(ClusterId group, std::shared_ptr<Replica> replica) {
    const std::lock_guard lock(mutex_);
    return std::exchange(replicas_[group], std::move(replica));
  }
  std::shared_ptr<Replica> Find(int partition) {
    const std::lock_guard lock(mutex_);
    return replicas_[ids_.at(static_cast<size_t>(partition))];
  }

  Settings settings_;
  std::vector<ClusterId> ids_;
  std::mutex mutex_;
  std::map<ClusterId, std::shared_ptr<Replica>> replicas_;
  std::unique_ptr<QuorumHost> host_;
};

}  // namespace

std::unique_ptr<EntryPoint> NewHost() { return std::make_unique<HostEntry>(); }

}  // namespace quorate::entry_points
