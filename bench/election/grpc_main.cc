// election_grpc has the parts of the benchmark that need gRPC, so that the default run needn't build it. `election`
// starts it as a member with a ProposalService, and as the client of quorate or etcd.
#include <grpcpp/grpcpp.h>
#include <unistd.h>

#include <iostream>
#include <limits>

#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "callers.h"
#include "etcd.grpc.pb.h"
#include "member.h"
#include "member_settings.h"
#include "quorate/proposal_client.h"
#include "quorate/proposal_service.h"

namespace quorate::bench {
namespace {

class ServingPort final : public MemberPort {
 public:
  absl::StatusOr<std::unique_ptr<TcpListener>> Listen(TcpListenerOptions options) override {
    absl::StatusOr<std::unique_ptr<GrpcListener>> listener = GrpcListener::Create(std::move(options));
    if (!listener.ok()) return listener.status();
    listener_ = listener->get();
    return std::unique_ptr<TcpListener>(*std::move(listener));
  }
  absl::Status ServeClients(QuorumNode* node) override {
    auto service = ProposalService::Create({.node = node, .listener = listener_});
    if (!service.ok()) return service.status();
    service_ = *std::move(service);
    return absl::OkStatus();
  }
  void StopServing() override {
    if (service_ != nullptr) service_->Stop(absl::Seconds(2));
    service_.reset();
  }

 private:
  GrpcListener* listener_ = nullptr;
  std::unique_ptr<ProposalService> service_;
};

absl::StatusOr<Callers::Call> QuorateWrite(const std::vector<std::string>& servers, const MemberSettings& settings) {
  const absl::StatusOr<std::vector<Endpoint>> endpoints = ParseAddresses(servers);
  if (!endpoints.ok()) return endpoints.status();
  absl::StatusOr<std::shared_ptr<ProposalClient>> made = ProposalClient::Create({.servers = *endpoints});
  if (!made.ok()) return made.status();
  return [client = *made, settings, record = std::string(settings.record_bytes, 'w')](const Callers::Done& done) {
    const auto ended = [done](const auto& result) { done(result.status()); };
    if (settings.idempotent) {
      client->Propose(record, {.timeout = DeadlineOf(settings), .idempotent = true}, ended);
    } else {
      client->Write(record, {.timeout = DeadlineOf(settings)}, ended);
    }
  };
}

// etcd ships no client for C++. Like its Go client, this one takes the connected members in turn, and waits for one.
Callers::Call EtcdWrite(const std::vector<std::string>& servers, const MemberSettings& settings) {
  grpc::ChannelArguments arguments;
  arguments.SetLoadBalancingPolicyName("round_robin");
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  const std::shared_ptr<etcdserverpb::KV::Stub> stub = etcdserverpb::KV::NewStub(
      grpc::CreateCustomChannel("ipv4:" + absl::StrJoin(servers, ","), grpc::InsecureChannelCredentials(), arguments));
  etcdserverpb::PutRequest request;
  request.set_key("election");
  request.set_value(std::string(settings.record_bytes, 'w'));
  return [stub, request, deadline = DeadlineOf(settings)](const Callers::Done& done) {
    grpc::ClientContext context;
    context.set_wait_for_ready(true);
    context.set_deadline(absl::ToChronoTime(absl::Now() + deadline));
    etcdserverpb::PutResponse response;
    done(absl::Status(static_cast<absl::StatusCode>(stub->Put(&context, request, &response).error_code()), ""));
  };
}

int ClientMain(int argc, char** argv) {
  testing::FlagParser parser("One client; started by the benchmark itself");
  MemberSettings settings;
  std::vector<std::string> servers;
  bool etcd = false;
  AddChildFlags(&parser, &settings);
  parser.Add("--servers", &servers).WithCommas().Required();
  parser.Add("--etcd", &etcd);
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  const absl::StatusOr<Callers::Call> call = etcd ? EtcdWrite(servers, settings) : QuorateWrite(servers, settings);
  if (!call.ok()) {
    std::cerr << "election client: " << call.status().message() << "\n";
    return 1;
  }
  MemberTrace trace(STDOUT_FILENO);
  Callers caller("", &trace, *call);
  caller.Start(1);
  std::cin.ignore(std::numeric_limits<std::streamsize>::max());
  _exit(0);  // a call is still open
}

}  // namespace
}  // namespace quorate::bench

int main(int argc, char** argv) {
  const std::string part = argc > 1 ? argv[1] : "";
  quorate::bench::ServingPort port;
  if (part == "member") return quorate::bench::MemberMain(argc - 1, argv + 1, &port);
  if (part == "client") return quorate::bench::ClientMain(argc - 1, argv + 1);
  std::cerr << "election_grpc is started by election --caller client\n";
  return 2;
}
