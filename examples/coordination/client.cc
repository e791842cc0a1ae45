#include "client.h"

#include "absl/time/clock.h"

namespace coordination {
namespace {

constexpr absl::Duration kCallTimeout = absl::Minutes(1);
// A paused member is silent, and only this timeout moves its clients on. Keep it well below a session's lifetime.
constexpr absl::Duration kAttemptTimeout = absl::Seconds(1);
constexpr absl::Duration kConnectTimeout = absl::Milliseconds(100);
constexpr absl::Duration kBackoff = absl::Milliseconds(20);
constexpr int kReconnectBackoffMs = 200;  // gRPC's own grows to two minutes

bool IsTransient(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) || absl::IsCancelled(status) ||
         absl::IsResourceExhausted(status);
}

}  // namespace

Client::Client(const std::vector<std::string>& addresses) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, kReconnectBackoffMs);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, kReconnectBackoffMs);
  arguments.SetMaxReceiveMessageSize(-1);  // for a long listing
  for (const std::string& address : addresses) {
    members_.push_back(grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments));
  }
}

absl::Status Client::Call(const std::function<grpc::Status(Coordination::Stub&, grpc::ClientContext*)>& attempt) {
  const absl::Time deadline = absl::Now() + kCallTimeout;
  while (true) {
    // gRPC reconnects promptly only while a thread waits in it, and a call on a broken channel doesn't wait.
    members_[current_]->WaitForConnected(absl::ToChronoTime(absl::Now() + kConnectTimeout));
    grpc::ClientContext call;
    call.set_deadline(absl::ToChronoTime(absl::Now() + kAttemptTimeout));
    const grpc::Status ended = attempt(*Coordination::NewStub(members_[current_]), &call);
    absl::Status status(static_cast<absl::StatusCode>(ended.error_code()), ended.error_message());
    if (!IsTransient(status) || absl::Now() > deadline) return status;
    current_ = (current_ + 1) % members_.size();
    absl::SleepFor(kBackoff);
  }
}

absl::StatusOr<Result> Client::Execute(const Command& command) {
  if (id_.empty()) {
    RegisterResponse response;
    const absl::Status status = Call([&](auto& member, auto* call) { return member.Register(call, {}, &response); });
    if (!status.ok()) return status;
    id_ = response.client();
  }
  // Every attempt has the same sequence, so the command applies once.
  ExecuteRequest request;
  request.set_client(id_);
  request.set_sequence(++sequence_);
  *request.mutable_command() = command;
  Result result;
  const absl::Status status = Call([&](auto& member, auto* call) { return member.Execute(call, request, &result); });
  // Only the caller knows whether this command may be sent again under a new id.
  if (absl::IsFailedPrecondition(status)) id_.clear();
  if (!status.ok()) return status;
  return result;
}

absl::StatusOr<Listing> Client::List() {
  Listing listing;
  const absl::Status status = Call([&](auto& member, auto* call) { return member.List(call, {}, &listing); });
  if (!status.ok()) return status;
  return listing;
}

absl::Status Client::Watch(Position after, const std::function<bool(const Change&)>& on_change) {
  // Each stream ends at its timeout, and the next one resumes after the last change.
  const auto follow = [&](Coordination::Stub& member, grpc::ClientContext* call) {
    WatchRequest request;
    *request.mutable_after() = after;
    const auto stream = member.Watch(call, request);
    for (Change change; stream->Read(&change); after = change.position()) {
      if (on_change(change)) continue;
      call->TryCancel();
      return grpc::Status::OK;
    }
    return stream->Finish();
  };
  while (true) {
    if (absl::Status status = Call(follow); !IsTransient(status)) return status;
  }
}

Command Open(absl::Duration lifetime) {
  Command command;
  command.mutable_open()->set_lifetime_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(lifetime)));
  return command;
}

Command Renew(const Position& session) {
  Command command;
  *command.mutable_renew() = session;
  return command;
}

Command Close(const Position& session) {
  Command command;
  *command.mutable_close() = session;
  return command;
}

Command Acquire(const std::string& lock, const Position& session) {
  Command command;
  command.mutable_acquire()->set_name(lock);
  *command.mutable_acquire()->mutable_session() = session;
  return command;
}

Command Release(const std::string& lock, const Position& session) {
  Command command;
  *command.mutable_release() = Acquire(lock, session).acquire();
  return command;
}

Command Increment(const std::string& counter) {
  Command command;
  command.set_increment(counter);
  return command;
}

}  // namespace coordination
