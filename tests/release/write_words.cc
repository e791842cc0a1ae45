// Writes a data directory for data_test.cc. The program runs a single-voter quorum, commits 2,000 records, and takes
// two snapshots. Then it exits without a shutdown, as if it had crashed. make_keepsake.sh compiles this file against
// release 0.1.
#include <unistd.h>

#include <cstdio>
#include <future>
#include <string>
#include <vector>

#include "quorate/quorum_node.h"
#include "quorate/storage_adapters.h"
#include "quorate/system.h"
#include "quorate/transport_adapters.h"

namespace q = quorate;

class Source : public q::SnapshotSource {
 public:
  explicit Source(std::vector<std::string> words) : words_(std::move(words)) {}
  absl::StatusOr<std::optional<std::string>> Next() override {
    if (next_ == words_.size()) return std::optional<std::string>();
    return std::optional<std::string>(words_[next_++]);
  }

 private:
  std::vector<std::string> words_;
  size_t next_ = 0;
};

class Words : public q::StateMachine {
 public:
  absl::Status Apply(absl::Span<const q::CommittedRecord> records) override {
    for (const q::CommittedRecord& record : records) words_.emplace_back(record.data);
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<q::SnapshotSource>> CaptureSnapshot() override {
    return std::make_unique<Source>(words_);
  }
  void OnLeadership(const q::Leadership& leadership) override {
    if (leadership.is_self) leads.set_value();
  }
  std::promise<void> leads;

 private:
  std::vector<std::string> words_;
};

int Fail(const absl::Status& status) {
  std::fprintf(stderr, "%s\n", status.ToString().c_str());
  return 1;
}

int main(int, char** argv) {
  const q::ClusterId cluster(q::Uuid(2026, 7));
  const q::ReplicaKey self{q::NodeId(1), q::DirectoryId(q::Uuid(2026, 8))};
  const q::Endpoint address{"CONTROLLER", "words", 9093};
  absl::Status formatted = q::FormatDirectory(q::PosixFileSystem(), argv[1], {cluster, self.id, self.directory, {}});
  if (!formatted.ok()) return Fail(formatted);
  q::FileStorageOptions storage;
  storage.path = argv[1];
  storage.segment_bytes = 64u << 10;
  auto directory = q::DataDirectory::Open(storage);
  if (!directory.ok()) return Fail(directory.status());
  auto wire = q::ThreadExecutorFactory()->MakeSerial("wire");
  auto network = q::InProcessNetwork::Create(wire.get(), q::SystemClock());
  Words words;
  q::QuorumOptions options;
  options.cluster_id = cluster;
  options.self = self;
  options.initial_voters = {{self, {address}}};
  q::QuorumDependencies dependencies;
  dependencies.log = (*directory)->MakeLogStore();
  dependencies.election_state = (*directory)->MakeElectionStateStore();
  dependencies.snapshots = (*directory)->MakeSnapshotStore();
  dependencies.transport = network->MakeTransport(address);
  dependencies.state_machine = &words;
  auto node = q::QuorumNode::Create(std::move(options), std::move(dependencies));
  if (!node.ok()) return Fail(node.status());
  if (absl::Status started = (*node)->Start(); !started.ok()) return Fail(started);
  words.leads.get_future().wait();
  for (int batch = 0; batch < 100; ++batch) {
    q::Proposal proposal;
    for (int i = 0; i < 20; ++i) proposal.records.push_back("word " + std::to_string(batch * 20 + i));
    std::promise<absl::Status> done;
    (*node)->Propose(std::move(proposal), [&](absl::StatusOr<q::Proposed> r) { done.set_value(r.status()); });
    if (absl::Status status = done.get_future().get(); !status.ok()) return Fail(status);
    if (batch != 30 && batch != 60) continue;
    std::promise<absl::Status> taken;
    (*node)->TakeSnapshot([&](absl::StatusOr<q::LogPosition> r) { taken.set_value(r.status()); });
    if (absl::Status status = taken.get_future().get(); !status.ok()) return Fail(status);
  }
  ::_exit(0);
}
