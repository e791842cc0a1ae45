#include "simulator/remote_callers.h"

#include <algorithm>
#include <deque>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "service/by_key/key_codec.h"
#include "service/by_key/topic_client.h"
#include "service/client/client_links.h"
#include "service/proposal_link.h"

namespace quorate::testing::simulator {
namespace {

constexpr uint64_t kMessagesPerBreak = 25;
constexpr absl::Duration kConnectionCheck = absl::Milliseconds(40);

Endpoint ServerOfMember(int index) { return {"", absl::StrCat("node-", index), 9093}; }

class CallerConnection : public std::enable_shared_from_this<CallerConnection> {
 public:
  CallerConnection(RemoteCallers* world, const Endpoint& to)
      : world_(world), index_(to.host.back() - '0'), life_(member().life), is_refused_(member().node == nullptr) {}

  void Open(absl::AnyInvocable<void(absl::Status)> on_end) {
    on_end_ = std::move(on_end);
    Later(world_->deployment.network.delay, [this] { Check(); });
  }
  void End(absl::Status why) {
    if (is_open()) std::exchange(on_end_, nullptr)(std::move(why));
  }
  void Break() {
    End(MakeError(Reason::kUnreachable, is_refused_ ? Outcome::kNotApplied : Outcome::kUnknown, "no connection"));
  }
  void Later(absl::Duration delay, Task task) {
    world_->scheduler->After(delay, EventKind::kClient, Scheduler::kNobody,
                             [self = shared_from_this(), task = std::move(task)]() mutable { std::move(task)(); });
  }
  // A task holds no reference to the connection, which would keep it alive.
  void ToServer(Task arrive) { Send(&requests_, std::move(arrive)); }
  void ToClient(Task arrive) { Send(&responses_, std::move(arrive)); }
  [[nodiscard]] bool is_open() const { return on_end_ != nullptr; }

  // ---- On the server ----

  QuorumNode& node() { return *member().node; }
  void Propose(const service::StreamRequest& request, const service::WireProposal& wire, service::ProposedDone done) {
    const absl::Span<const absl::string_view> records = request.RecordsOf(wire);
    node().Propose({.records = std::vector<std::string>(records.begin(), records.end()),
                    .timeout = absl::Milliseconds(wire.timeout_ms),
                    .id = wire.proposal_id},
                   std::move(done));
  }
  void Read(absl::Duration timeout, service::AnswerDone done) {
    node().ReadBarrier(timeout, [world = world_, index = index_,
                                 done = std::move(done)](const absl::StatusOr<Offset>& barrier) mutable {
      if (!barrier.ok()) return std::move(done)(barrier.status());
      std::move(done)(ReadAnswer{*barrier, world->query(index)});
    });
  }
  std::string Leader() {
    const QuorumDescription view = node().Describe();
    return service::EncodeLeader(
        {view.leader, view.epoch, view.leader == view.self.id ? Endpoint() : view.leader_endpoint});
  }
  [[nodiscard]] std::string Routes() const {
    service::KeyRoutes routes{.topic_id = Uuid(1, 1)};
    routes.replicas.emplace_back();
    for (int i = 0; i < world_->deployment.voters; ++i) {
      routes.hosts[NodeId(i)] = ServerOfMember(i);
      routes.replicas.front().emplace_back(i);
    }
    return service::EncodeKeyRoutes(routes);
  }

 private:
  SupervisedQuorum::Member& member() { return world_->quorum->At(index_); }
  bool IsServerGone() { return is_refused_ || member().life != life_; }

  void Check() {
    if (IsServerGone()) Break();
    if (is_open()) Later(kConnectionCheck, [this] { Check(); });
  }

  void Send(std::deque<Task>* way, Task arrive) {
    way->push_back(std::move(arrive));
    if (way->size() == 1) Later(world_->deployment.network.delay, [this, way] { Deliver(way); });
  }

  void Deliver(std::deque<Task>* way) {
    if (IsServerGone()) return;
    if (member().machine.paused() || world_->cut_off == index_)
      return Later(kConnectionCheck, [this, way] { Deliver(way); });
    if (is_open() && world_->random.Below(kMessagesPerBreak) == 0) {
      Break();
      return Later(absl::Microseconds(100 << world_->random.Below(13)), [this, way] { Deliver(way); });
    }
    for (Task& arrive : std::exchange(*way, {})) {
      if (is_open() || way == &requests_) std::move(arrive)();
    }
  }

  RemoteCallers* const world_;
  const int index_;
  const uint64_t life_;
  const bool is_refused_;
  absl::AnyInvocable<void(absl::Status)> on_end_;
  std::deque<Task> requests_;
  std::deque<Task> responses_;
};

class CallerStream final : public CallerConnection, public transport::ByteStream {
 public:
  using CallerConnection::CallerConnection;

  void Start(const transport::ByteStreamFactory& factory) {
    handler_ = factory(this).value();
    Open([this](const absl::Status& why) { handler_->OnEnd(why); });
  }

 private:
  void Read() override {}
  bool Write(std::string message) override {
    ToServer([this, message = std::move(message)] { Serve(message); });
    Later(absl::Microseconds(20), [this] {
      if (is_open()) handler_->OnWritten(true);
    });
    return true;
  }
  void Cancel() override {
    Later(absl::ZeroDuration(), [this] { Break(); });
  }
  void End(const absl::Status& /*status*/) override { Cancel(); }

  void Serve(const std::string& message) {
    service::StreamRequest request;
    if (!service::DecodeStreamRequest(message, &request).ok()) return Break();
    for (const service::WireProposal& wire : request.proposals) {
      Propose(request, wire, [this, self = shared_from_this(), id = wire.id](const absl::StatusOr<Proposed>& result) {
        std::string out;
        result.ok() ? service::AppendStreamProposed(id, result->base_offset, result->epoch, result->results, &out)
                    : service::AppendStreamFailed(id, EncodeStatus(result.status()), &out);
        ToClient([this, out] { handler_->OnMessage(out); });
      });
    }
    for (const service::WireRead& wire : request.reads) {
      auto respond = [this, self = shared_from_this(), id = wire.id](const absl::StatusOr<ReadAnswer>& result) {
        std::string out;
        result.ok() ? service::AppendStreamAnswer(id, result->offset, result->answer, &out)
                    : service::AppendStreamReadFailed(id, EncodeStatus(result.status()), &out);
        ToClient([this, out] { handler_->OnMessage(out); });
      };
      CallerConnection::Read(absl::Milliseconds(wire.timeout_ms), std::move(respond));
    }
  }

  std::shared_ptr<transport::ByteStreamHandler> handler_;
};

// Each call has a connection of its own, so calls overtake each other.
class CallerRpc final : public CallerConnection {
 public:
  using CallerConnection::CallerConnection;

  void Start(std::string method, std::string payload, absl::Duration timeout, RpcReply done) {
    Open([this, done = std::move(done)](const absl::Status& why) mutable {
      why.ok() ? std::move(done)(response_) : std::move(done)(why);
    });
    Later(timeout, [this] { End(MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "no response")); });
    ToServer([this, method = std::move(method), payload = std::move(payload)] {
      method == service::kKeyMethod ? ServeByKey(service::DecodeKeyRequest(payload).value()) : Serve(method, payload);
    });
  }

 private:
  void Respond(std::string response, const absl::Status& status = absl::OkStatus()) {
    response_ = std::move(response);
    ToClient([this, status] { End(status); });
  }
  service::ProposedDone Responder() {
    return [this, self = shared_from_this()](const absl::StatusOr<Proposed>& result) {
      Respond(service::EncodeProposed(result.value_or(Proposed())), result.status());
    };
  }

  void Serve(const std::string& method, const std::string& payload) {
    if (absl::EndsWith(method, "Leader")) return Respond(Leader());
    if (absl::EndsWith(method, "History")) return Respond(service::EncodeHistory({}));
    if (service::StreamRequest request;
        absl::EndsWith(method, "Propose") && service::DecodePropose(payload, &request).ok())
      return Propose(request, request.proposals.front(), Responder());
    service::WireRead wire;
    if (!service::DecodeRead(payload, &wire).ok()) return Break();
    Read(absl::Milliseconds(wire.timeout_ms),
         [this, self = shared_from_this()](const absl::StatusOr<ReadAnswer>& read) {
           Respond(read.ok() ? service::EncodeAnswer(read->offset, read->answer) : "", read.status());
         });
  }

  void ServeByKey(service::KeyRequest request) {
    using Kind = service::KeyRequest::Kind;
    if (request.kind == Kind::kRoutes) return Respond(Routes());
    if (request.kind == Kind::kLeader) return Respond(Leader());
    if (request.kind == Kind::kWrite) return node().Propose(std::move(request.proposal), Responder());
    Read(request.proposal.timeout, [respond = Responder()](const absl::StatusOr<ReadAnswer>& read) mutable {
      if (!read.ok()) return std::move(respond)(read.status());
      std::move(respond)(Proposed{read->offset, Epoch(), {read->answer}});
    });
  }

  std::string response_;
};

class CallerDialer final : public transport::ByteStreamClient, public RpcClient {
 public:
  explicit CallerDialer(RemoteCallers* world) : world_(world) {}
  ~CallerDialer() override {
    for (const auto& connection : connections_) connection->Break();
  }

  void Open(const Endpoint& to, absl::string_view /*method*/, absl::Duration /*connect_timeout*/,
            const transport::ByteStreamFactory& factory) override {
    Dial<CallerStream>(to)->Start(factory);
  }
  void Call(const Endpoint& to, absl::string_view method, std::string payload, absl::Duration timeout,
            RpcReply done) override {
    Dial<CallerRpc>(to)->Start(std::string(method), std::move(payload), timeout, std::move(done));
  }

 private:
  template <typename Kind>
  std::shared_ptr<Kind> Dial(const Endpoint& to) {
    std::erase_if(connections_, [](const auto& connection) { return !connection->is_open(); });
    auto connection = std::make_shared<Kind>(world_, to);
    connections_.push_back(connection);
    return connection;
  }

  RemoteCallers* const world_;
  std::vector<std::shared_ptr<CallerConnection>> connections_;
};

}  // namespace

std::unique_ptr<ProposalClient> RemoteCallers::MakeClient(Kind kind) {
  ProposalClientOptions options{.clock = machine.clock(), .executors = machine.executors()};
  for (int i = 0; i < deployment.voters; ++i) options.servers.push_back(ServerOfMember(i));
  const auto dial = [this](auto... /*executor*/) { return std::make_unique<CallerDialer>(this); };
  if (kind == Kind::kUnary) options.mode = ProposalMode::kUnary;
  if (kind != Kind::kByKey) return service::NewQuorumClient(std::move(options), {dial, dial});
  options.topic = "places";
  return service::NewTopicClient(options, ClusterId(), dial()).value();
}

}  // namespace quorate::testing::simulator
