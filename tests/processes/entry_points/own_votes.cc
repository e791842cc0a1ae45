// A bare QuorumNode whose votes are in the application's own store. tests/release/1.1 has files that this store has
// written, so it must go on reading their format.
#include <cstdio>
#include <fstream>

#include "entry_point.h"
#include "ledger.h"
#include "quorate/cluster_name.h"
#include "quorate/quorum_member.h"
#include "quorate/system.h"

namespace quorate::entry_points {
namespace {

template <typename Tag, typename Rep>
void VisitVoteField(std::ostream& out, StrongInt<Tag, Rep> number) {
  out << number.value() << '\n';
}
template <typename Tag>
void VisitVoteField(std::ostream& out, StrongUuid<Tag> id) {
  out << id.ToString() << '\n';
}
void VisitVoteField(std::ostream& out, uint32_t number) { out << number << '\n'; }

template <typename Tag, typename Rep>
void VisitVoteField(std::istream& in, StrongInt<Tag, Rep>& number) {
  Rep value = 0;
  in >> value;
  number = StrongInt<Tag, Rep>(value);
}
template <typename Tag>
void VisitVoteField(std::istream& in, StrongUuid<Tag>& id) {
  std::string text;
  in >> text;
  const auto parsed = StrongUuid<Tag>::Parse(text);
  if (!parsed.ok()) return in.setstate(std::ios::failbit);
  id = *parsed;
}
template <typename Number>
void VisitVoteField(std::istream& in, Number& number) {
  in >> number;
}

// One line for each field. The guide of release 1.1 doesn't mention the standing, and its reference calls it optional.
// So there are stores with and without it.
class VoteFile final : public ElectionStateStore {
 public:
  VoteFile(std::string path, bool has_standing) : path_(std::move(path)), has_standing_(has_standing) {}

  absl::StatusOr<std::optional<ElectionState>> Load() override {
    std::ifstream in(path_);
    if (!in) return std::nullopt;
    ElectionState state;
    VisitFields(static_cast<std::istream&>(in), state);
    if (!in) return absl::DataLossError(path_ + " is damaged");
    return state;
  }

  // It doesn't sync, because the tests end only processes.
  void Store(const ElectionState& state, absl::AnyInvocable<void(absl::Status) &&> done) override {
    writer_->Post([this, state, done = std::move(done)]() mutable {
      const std::string next = path_ + ".next";
      std::ofstream out(next);
      VisitFields(static_cast<std::ostream&>(out), state);
      out.close();
      const bool is_stored = out && std::rename(next.c_str(), path_.c_str()) == 0;
      std::move(done)(is_stored ? absl::OkStatus() : absl::InternalError("can't write " + path_));
    });
  }

  [[nodiscard]] bool keeps_standing() const override { return has_standing_; }

 private:
  template <typename Stream, typename State>
  void VisitFields(Stream& file, State& state) const {
    const auto visit = [&file](auto&... fields) { (VisitVoteField(file, fields), ...); };
    visit(state.epoch, state.voted_for.id, state.voted_for.directory, state.leader);
    if (!has_standing_) return;
    auto& standing = state.standing;
    visit(standing.history, standing.founding, standing.blank, standing.heard_of_history, standing.superseded,
          standing.committed.epoch, standing.committed.end, standing.committed_fingerprint, standing.contradicted,
          standing.start_epoch, standing.start_fingerprint);
  }

  const std::string path_;
  const bool has_standing_;
  const std::unique_ptr<Executor> writer_ = ThreadExecutorFactory()->MakeSerial("votes");
};

class OwnVotesEntry final : public EntryPoint {
 public:
  absl::Status Open(const Settings& settings) override {
    const NodeId id(settings.Number("id"));
    if (absl::Status opened = OpenDirectory(settings.Text("data"), id); !opened.ok()) return opened;
    QuorumOptions options;
    settings.FillGroup(&options);
    options.cluster_id = directory_->identity().cluster_id;
    options.self = {id, directory_->identity().directory_id};
    options.initial_voters = ParseMembers(settings.Text("members")).value();
    const Voter& self = options.initial_voters.at(static_cast<size_t>(id.value() - 1));
    // The stored voters have other ports.
    options.advertised_endpoints = self.endpoints;
    for (const Voter& voter : options.initial_voters) {
      if (voter.key.id != id) options.bootstrap_servers.push_back(voter.endpoints.front());
    }
    auto listener = TcpListener::Create({.bind = self.endpoints.front()});
    if (!listener.ok()) return listener.status();
    listener_ = *std::move(listener);

    QuorumDependencies dependencies;
    dependencies.log = directory_->MakeLogStore();
    dependencies.election_state =
        std::make_unique<VoteFile>(settings.Text("data") + "-votes", settings.Has("standing"));
    dependencies.snapshots = directory_->MakeSnapshotStore();
    dependencies.transport = NewTcpTransport({.listener = listener_.get()});
    dependencies.log_sink = FaultyLog();
    Attach(ledger_, &dependencies);
    auto node = QuorumNode::Create(std::move(options), std::move(dependencies));
    if (!node.ok()) return node.status();
    node_ = *std::move(node);
    const absl::Status started = node_->Start();
    return started.ok() ? listener_->Start() : started;
  }
  absl::Status WaitUntilReady(absl::Duration timeout) override {
    return Await<absl::StatusOr<Offset>>([&](auto done) { node_->ReadBarrier(timeout, std::move(done)); }).status();
  }
  absl::Status WaitUntilInSync(absl::Duration timeout) override { return node_->WaitUntilInSync(timeout); }
  absl::Status Shutdown() override {
    absl::Status status = node_->Shutdown(kCallTimeout);
    listener_->Stop(kCallTimeout);
    node_.reset();
    directory_.reset();
    return status;
  }
  void Write(int, std::string record, AnswerDone done) override {
    node_->Write({.records = {std::move(record)}},
                 [done = std::move(done)](const absl::StatusOr<Proposed>& written) mutable {
                   std::move(done)(written.ok() ? Answer(written->results.front()) : written.status());
                 });
  }
  Answer Read(int, const std::string& question) override {
    return Await<Answer>([&](auto done) {
      node_->ReadBarrier(kCallTimeout, [&, done](const absl::StatusOr<Offset>& barrier) {
        done(barrier.ok() ? ledger_.query(question) : barrier.status());
      });
    });
  }
  NodeId Leader(int) override { return node_->Describe().leader; }
  std::shared_ptr<QuorumNode> Group(int) override { return node_; }

 private:
  absl::Status OpenDirectory(const std::string& path, NodeId id) {
    if (!PosixFileSystem()->Exists(path).value()) {
      const DirectoryIdentity identity{*ParseClusterId(kClusterName), id, NewDirectoryId(*SystemRandom())};
      if (absl::Status formatted = FormatDirectory(PosixFileSystem(), path, identity); !formatted.ok())
        return formatted;
    }
    auto directory = DataDirectory::Open({.path = path});
    if (!directory.ok()) return directory.status();
    directory_ = *std::move(directory);
    return absl::OkStatus();
  }

  const ReplicaMachine ledger_ = NewLedger("");
  std::unique_ptr<DataDirectory> directory_;
  std::unique_ptr<TcpListener> listener_;
  std::shared_ptr<QuorumNode> node_;
};

}  // namespace

std::unique_ptr<EntryPoint> NewOwnVotes() { return std::make_unique<OwnVotesEntry>(); }

}  // namespace quorate::entry_points
