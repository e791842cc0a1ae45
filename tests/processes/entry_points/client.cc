#include "entry_point.h"
#include "quorate/proposal_client.h"
#include "quorate/quorum_member.h"

namespace quorate::entry_points {
namespace {

class ClientEntry final : public EntryPoint {
 public:
  absl::Status Open(const Settings& settings) override {
    ProposalClientOptions options;
    options.tls = settings.Tls();
    const std::vector<Voter> servers = ParseMembers(settings.Text("members")).value();
    for (const Voter& server : servers) options.servers.push_back(server.endpoints.front());
    if (settings.Has("unary")) options.mode = ProposalMode::kUnary;
    options.forwarding = settings.Has("forwarding");
    if (settings.Has("topic")) {
      options.topic = kTopic;
      keys_ = KeysOf(settings.Number("partitions"));
    }
    auto client = settings.Has("without_grpc") ? ProposalClient::CreateTcp(options) : ProposalClient::Create(options);
    if (!client.ok()) return client.status();
    client_ = *std::move(client);
    return absl::OkStatus();
  }
  absl::Status WaitUntilReady(absl::Duration) override { return absl::UnimplementedError("a client has no probes"); }
  absl::Status WaitUntilInSync(absl::Duration timeout) override { return WaitUntilReady(timeout); }
  absl::Status Shutdown() override {
    client_->Close();
    return absl::OkStatus();
  }
  void Write(int partition, std::string record, AnswerDone done) override {
    if (keys_.empty()) return client_->Write(std::move(record), {}, std::move(done));
    client_->WriteByKey(KeyOf(partition), std::move(record), {}, std::move(done));
  }
  Answer Read(int partition, const std::string& question) override {
    const auto read = Await<absl::StatusOr<ReadAnswer>>([&](auto done) {
      if (keys_.empty()) return client_->Read(question, kCallTimeout, done);
      client_->ReadByKey(KeyOf(partition), question, kCallTimeout, done);
    });
    return read.ok() ? Answer(read->answer) : read.status();
  }
  NodeId Leader(int) override { return kNoNode; }

 private:
  [[nodiscard]] const std::string& KeyOf(int partition) const { return keys_.at(static_cast<size_t>(partition)); }

  std::vector<std::string> keys_;
  std::unique_ptr<ProposalClient> client_;
};

}  // namespace

std::unique_ptr<EntryPoint> NewClient() { return std::make_unique<ClientEntry>(); }

}  // namespace quorate::entry_points
