// A stranger's program: a quorum of one for its own state machine, on files, with nothing but quorate::quorum.
//
//   PROGRAM [DIRECTORY [TEXT]]     with TEXT, the directory must hold that from an earlier run
#include <chrono>
#include <cstdio>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "quorate/blocking.h"
#include "quorate/quorum_node.h"
#include "quorate/storage_adapters.h"
#include "quorate/system.h"
#include "quorate/transport_adapters.h"

namespace {

class OneRecord : public quorate::SnapshotSource {
 public:
  explicit OneRecord(std::string record) : record_(std::move(record)) {}
  absl::StatusOr<std::optional<std::string>> Next() override { return std::exchange(record_, std::nullopt); }

 private:
  std::optional<std::string> record_;
};

class Text : public quorate::StateMachine {
 public:
  absl::Status Apply(absl::Span<const quorate::CommittedRecord> records) override {
    for (const quorate::CommittedRecord& record : records) {
      text_.append(record.data.data(), record.data.size());
      if (record.result != nullptr) *record.result = text_;
    }
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<quorate::SnapshotSource>> CaptureSnapshot() override {
    return std::make_unique<OneRecord>(text_);
  }
  absl::Status LoadSnapshot(quorate::SnapshotRecords& records, quorate::LogPosition) override {
    while (true) {
      const auto record = records.Next();
      if (!record.ok() || !record->has_value()) return record.status();
      text_ = std::string(**record);
      has_loaded = true;
    }
  }
  void OnLeadership(const quorate::Leadership& leadership) override {
    if (leadership.is_self && !told_) leads_.set_value();
    told_ = told_ || leadership.is_self;
  }
  std::future<void> leads() { return leads_.get_future(); }

  bool has_loaded = false;

 private:
  std::string text_;
  bool told_ = false;
  std::promise<void> leads_;
};

int Fail(const char* what, const absl::Status& status) {
  std::fprintf(stderr, "%s: %s\n", what, status.ToString().c_str());
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  const std::string path = argc > 1 ? argv[1] : "data";
  const std::string before = argc > 2 ? argv[2] : "";
  const quorate::Endpoint address{"CONTROLLER", "self", 9093};
  quorate::DirectoryIdentity identity;
  identity.cluster_id = quorate::ClusterId(quorate::Uuid(1, 1000));
  identity.node_id = quorate::NodeId(1);
  identity.directory_id = quorate::DirectoryId(quorate::Uuid(1, 1001));
  if (before.empty()) {
    absl::Status formatted = quorate::FormatDirectory(quorate::PosixFileSystem(), path, identity);
    if (!formatted.ok()) return Fail("format", formatted);
  }
  quorate::FileStorageOptions storage;
  storage.path = path;
  auto directory = quorate::DataDirectory::Open(std::move(storage));
  if (!directory.ok()) return Fail("open", directory.status());

  auto wire = quorate::ThreadExecutorFactory()->MakeSerial("wire");
  auto network = quorate::InProcessNetwork::Create(wire.get(), quorate::SystemClock());
  Text text;
  quorate::QuorumOptions options;
  options.cluster_id = identity.cluster_id;
  options.self = {identity.node_id, identity.directory_id};
  options.initial_voters = {{options.self, {address}}};
  quorate::QuorumDependencies dependencies;
  dependencies.log = (*directory)->MakeLogStore();
  dependencies.election_state = (*directory)->MakeElectionStateStore();
  dependencies.snapshots = (*directory)->MakeSnapshotStore();
  dependencies.transport = network->MakeTransport(address);
  dependencies.state_machine = &text;
  auto node = quorate::QuorumNode::Create(std::move(options), std::move(dependencies));
  if (!node.ok()) return Fail("create", node.status());
  auto leads = text.leads();
  if (absl::Status started = (*node)->Start(); !started.ok()) return Fail("start", started);
  if (leads.wait_for(std::chrono::seconds(20)) != std::future_status::ready) {
    std::fprintf(stderr, "a quorum of one didn't elect itself within 20 s\n");
    return 1;
  }

  // One word ends up in a snapshot, and the other only in the log.
  if (auto first = quorate::ProposeAndWait(**node, {.records = {"hello "}}); !first.ok())
    return Fail("propose", first.status());
  if (auto taken = quorate::TakeSnapshotAndWait(**node); !taken.ok()) return Fail("snapshot", taken.status());
  std::promise<absl::StatusOr<quorate::Proposed>> promise;
  (*node)->Propose({.records = {"stranger"}},
                   [&](absl::StatusOr<quorate::Proposed> reply) { promise.set_value(std::move(reply)); });
  auto reply = promise.get_future().get();
  if (!reply.ok()) return Fail("propose", reply.status());
  std::printf("%s\n", reply->results.back().c_str());
  if (absl::Status stopped = (*node)->Shutdown(absl::Seconds(5)); !stopped.ok()) return Fail("shutdown", stopped);
  return reply->results.back() == before + "hello stranger" && text.has_loaded != before.empty() ? 0 : 1;
}
