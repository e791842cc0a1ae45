#include "service/client/unary_streams.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "service/message_queue.h"
#include "service/proposal_codec.h"
#include "service/proposal_link.h"

namespace quorate::service {
namespace {

// The methods of ByteStream only post, so all state belongs to one thread.
class UnaryStream final : public transport::ByteStream, public std::enable_shared_from_this<UnaryStream> {
 public:
  UnaryStream(Executor* thread, RpcClient* rpc, Endpoint to, absl::string_view method)
      : thread_(thread), rpc_(rpc), to_(std::move(to)), service_(method.substr(0, method.rfind('/') + 1)) {}

  void Start(const transport::ByteStreamFactory& factory) {
    self_ = shared_from_this();
    handler_ = *factory(this);
  }
  void Read() override {
    thread_->Post([self = shared_from_this()] {
      self->is_asked_ = true;
      self->Deliver();
    });
  }
  bool Write(std::string message) override {
    thread_->Post([self = shared_from_this(), message = std::move(message)] { self->CallAll(message); });
    return true;
  }
  void Cancel() override {
    thread_->Post([self = shared_from_this()] {
      self->Finish(MakeError(Reason::kUnreachable, Outcome::kUnknown, "the caller gave the stream up"));
    });
  }
  void End(const absl::Status& /*status*/) override { Cancel(); }

 private:
  void CallAll(absl::string_view message) {
    if (handler_ == nullptr) return;
    StreamRequest request;
    if (absl::Status parsed = DecodeStreamRequest(message, &request); !parsed.ok()) return Finish(parsed);
    if (end_.ok()) {
      for (const WireProposal& proposal : request.proposals) CallPropose(proposal, request);
      for (const WireRead& read : request.reads) CallRead(read);
    }
    handler_->OnWritten(end_.ok());
    Deliver();
  }

  void CallPropose(const WireProposal& proposal, const StreamRequest& request) {
    if (!proposal.proposer.empty()) {
      return EndWhenIdle(absl::StrCat("the leader at ", to_.Address(),
                                      " takes proposals in a client's name only over gRPC, which this member lacks: "
                                      "upgrade it, or open this member with QuorumMember::Open"));
    }
    Call("Propose", EncodePropose(proposal, request.RecordsOf(proposal), request.no_forwarding), proposal.timeout_ms,
         [id = proposal.id](const absl::StatusOr<std::string>& reply, std::string* out) {
           const absl::StatusOr<Proposed> result = reply.ok() ? DecodeProposed(*reply) : reply.status();
           result.ok() ? AppendStreamProposed(id, result->base_offset, result->epoch, result->results, out)
                       : AppendStreamFailed(id, EncodeStatus(result.status()), out);
         });
  }
  void CallRead(const WireRead& read) {
    Call("Read", EncodeRead(read), read.timeout_ms,
         [id = read.id](const absl::StatusOr<std::string>& reply, std::string* out) {
           const absl::StatusOr<ReadAnswer> result = reply.ok() ? DecodeAnswer(*reply) : reply.status();
           result.ok() ? AppendStreamAnswer(id, result->offset, result->answer, out)
                       : AppendStreamReadFailed(id, EncodeStatus(result.status()), out);
         });
  }
  template <typename Append>
  void Call(absl::string_view name, std::string payload, uint32_t timeout_ms, Append append) {
    ++open_;
    rpc_->Call(to_, absl::StrCat(service_, name), std::move(payload), absl::Milliseconds(timeout_ms) + kUnaryGrace,
               [self = shared_from_this(), append](const absl::StatusOr<std::string>& reply) {
                 --self->open_;
                 append(reply, self->answers_.Open(reply.ok() ? reply->size() : 0));
                 self->answers_.Appended();
                 if (ReasonOf(reply.status()) == Reason::kUnreachable) self->EndWhenIdle(reply.status().message());
                 self->Deliver();
               });
  }

  // Every call that was made gets its own answer first, so the end concerns only the others.
  void EndWhenIdle(absl::string_view why) { end_.Update(MakeError(Reason::kUnreachable, Outcome::kNotApplied, why)); }
  void Deliver() {
    if (std::string message; handler_ != nullptr && is_asked_ && answers_.Take(&message)) {
      answers_.Written();
      is_asked_ = false;
      handler_->OnMessage(message);
    }
    if (!end_.ok() && open_ == 0 && answers_.empty()) Finish(end_);
  }
  void Finish(const absl::Status& why) {
    if (handler_ == nullptr) return;
    handler_->OnReadsEnded();
    std::exchange(handler_, nullptr)->OnEnd(why);
    self_ = nullptr;
  }

  Executor* const thread_;
  RpcClient* const rpc_;
  const Endpoint to_;
  const std::string service_;  // the methods' names begin with it

  // These two are null after the end.
  std::shared_ptr<UnaryStream> self_;
  std::shared_ptr<transport::ByteStreamHandler> handler_;
  bool is_asked_ = true;
  size_t open_ = 0;
  MessageQueue answers_;
  absl::Status end_;
};

class UnaryStreams final : public transport::ByteStreamClient {
 public:
  UnaryStreams(Executor* thread, std::unique_ptr<RpcClient> rpc) : thread_(thread), rpc_(std::move(rpc)) {}

  void Open(const Endpoint& to, absl::string_view method, absl::Duration /*connect_timeout*/,
            const transport::ByteStreamFactory& factory) override {
    std::make_shared<UnaryStream>(thread_, rpc_.get(), to, method)->Start(factory);
  }

 private:
  Executor* const thread_;
  const std::unique_ptr<RpcClient> rpc_;
};

}  // namespace

std::unique_ptr<transport::ByteStreamClient> NewUnaryStreams(Executor* thread, std::unique_ptr<RpcClient> rpc) {
  return std::make_unique<UnaryStreams>(thread, std::move(rpc));
}

}  // namespace quorate::service
