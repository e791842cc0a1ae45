// The public face of the proposal service, and its unary calls.
#include "quorate/proposal_service.h"

#include <algorithm>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/threads.h"
#include "net/tls_context.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/state/refusals.h"
#include "service/client/call_errors.h"
#include "service/client/socket_links.h"
#include "service/member/queries.h"
#include "service/proposal_codec.h"
#include "service/service_core.h"
#include "service/service_session.h"
#include "transport/tcp_listener.h"

namespace quorate {
namespace {

using service::ServiceCore;

absl::Duration Shorter(absl::Duration call, uint32_t field_ms) {
  return field_ms == 0 ? call : std::min(call, absl::Milliseconds(field_ms));
}

void HandlePropose(ServiceCore& core, const RpcRequest& request, RpcReply reply) {
  service::StreamRequest decoded;
  if (absl::Status bad = service::DecodePropose(request.payload, &decoded); !bad.ok()) {
    core.tally.refused.fetch_add(1, std::memory_order_relaxed);
    return std::move(reply)(bad);
  }
  const service::WireProposal& proposal = decoded.proposals.front();
  service::Submission submission;
  submission.records.reserve(decoded.records.size());
  for (const absl::string_view record : decoded.records) submission.records.emplace_back(record);
  submission.bytes = proposal.bytes;
  submission.timeout = Shorter(request.timeout, proposal.timeout_ms);
  submission.expected_epoch = proposal.expected_epoch;
  submission.proposal_id = proposal.proposal_id;
  submission.may_forward = !decoded.no_forwarding;
  submission.frees_space = proposal.frees_space;
  submission.host_version = proposal.host_version;
  submission.history = decoded.history;
  submission.caller = request.principal;
  const bool keeps_marks = service::DecodesRefusals(proposal.proposal_id);
  core.Submit(std::move(submission), [keeps_marks, reply = std::move(reply)](absl::StatusOr<Proposed> result) mutable {
    if (!keeps_marks) quorum::FailIfRefused(&result);
    result.ok() ? std::move(reply)(service::EncodeProposed(*result)) : std::move(reply)(result.status());
  });
}

void HandleRead(ServiceCore& core, const RpcRequest& request, RpcReply reply) {
  service::WireRead read;
  if (absl::Status bad = service::DecodeRead(request.payload, &read); !bad.ok()) {
    core.tally.refused.fetch_add(1, std::memory_order_relaxed);
    return std::move(reply)(bad);
  }
  core.Read(std::string(read.query), Shorter(request.timeout, read.timeout_ms), request.principal, read.history,
            [reply = std::move(reply)](absl::StatusOr<ReadAnswer> result) mutable {
              result.ok() ? std::move(reply)(service::EncodeAnswer(result->offset, result->answer))
                          : std::move(reply)(result.status());
            });
}

void HandleLeader(ServiceCore& core, const RpcRequest& request, RpcReply reply) {
  if (!request.payload.empty()) {
    return std::move(reply)(MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "not a valid LeaderRequest"));
  }
  const absl::StatusOr<LeaderHint> leader = core.Leader(request.principal);
  leader.ok() ? std::move(reply)(service::EncodeLeader(*leader)) : std::move(reply)(leader.status());
}

void HandleHistory(ServiceCore& core, const RpcRequest& request, RpcReply reply) {
  if (!request.payload.empty()) {
    return std::move(reply)(MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "not a valid HistoryRequest"));
  }
  const absl::StatusOr<service::WireHistory> history = core.History(request.principal);
  history.ok() ? std::move(reply)(service::EncodeHistory(*history)) : std::move(reply)(history.status());
}

class ProposalServiceImpl final : public ProposalService {
 public:
  ProposalServiceImpl(ProposalServiceOptions options, TcpListener* listener, const service::ClientLinks& links) {
    const ClusterId cluster = options.node->Describe().cluster_id;
    core_ = std::make_shared<ServiceCore>(std::move(options), links);
    Serve(listener, core_->group());
    Serve(listener, service::GroupInCluster(core_->group(), cluster));
  }
  ~ProposalServiceImpl() override { core_->Stop(absl::ZeroDuration()); }

  void Stop(absl::Duration grace) override { core_->Stop(grace); }
  [[nodiscard]] Counters counters() const override { return core_->counters(); }

 private:
  // The listener keeps these for as long as it lives; after Stop they refuse.
  void Serve(TcpListener* listener, const std::string& group) {
    listener->Handle(service::MethodOf(group, "Propose"), [core = core_](RpcRequest request, RpcReply reply) {
      HandlePropose(*core, request, std::move(reply));
    });
    listener->Handle(service::MethodOf(group, "Read"), [core = core_](RpcRequest request, RpcReply reply) {
      HandleRead(*core, request, std::move(reply));
    });
    listener->Handle(service::MethodOf(group, "Leader"), [core = core_](RpcRequest request, RpcReply reply) {
      HandleLeader(*core, request, std::move(reply));
    });
    listener->Handle(service::MethodOf(group, "History"), [core = core_](RpcRequest request, RpcReply reply) {
      HandleHistory(*core, request, std::move(reply));
    });
    transport::HandleStream(
        listener, service::MethodOf(group, "Stream"),
        [core = core_](transport::ByteStream* stream) -> absl::StatusOr<std::shared_ptr<transport::ByteStreamHandler>> {
          return core->NewSession(stream);
        });
  }

  std::shared_ptr<ServiceCore> core_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ProposalService>> service::CreateService(ProposalServiceOptions options,
                                                                        TcpListener* listener, MakeGrpcLinks grpc) {
  if (options.node == nullptr || listener == nullptr) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     options.node == nullptr ? "a proposal service needs a node to propose to"
                                             : "a proposal service needs a listener to be reached at");
  }
  if (options.query && options.deferrable_query) return service::TwoQueryFunctions();
  if (absl::Status bad = service::CheckGroup(options.group); !bad.ok()) return bad;
  if (transport::HandlesStream(listener, service::MethodOf(options.group, "Stream"))) {
    return MakeError(Reason::kInUse, Outcome::kNotApplied,
                     absl::StrCat("this listener serves the proposals of a group '", options.group,
                                  "' already; give each group behind a port a name of its own"));
  }
  if (options.clock == nullptr) options.clock = SystemClock();
  if (options.executors == nullptr) options.executors = ThreadExecutorFactory();
  if (options.log_sink == nullptr) options.log_sink = NullLogSink();
  if (const auto tls = transport::OutgoingTls(options.tls, listener, options.log_sink); tls != nullptr) {
    if (absl::Status bad = tls->status(); !bad.ok()) return bad;
    options.tls.emplace().context = tls;
  }
  const TcpRpcClientOptions dial{.connect_timeout = kForwarderConnectTimeout, .tls = options.tls};
  const absl::StatusOr<ClientLinks> links = options.use_grpc ? grpc(dial)
                                                             : TcpLinks(transport::ServerOf(*listener).OutgoingThread(),
                                                                        dial, transport::StreamCaller::kNode);
  if (!links.ok()) return links.status();
  try {
    return std::make_unique<ProposalServiceImpl>(std::move(options), listener, *links);
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
}

}  // namespace quorate
