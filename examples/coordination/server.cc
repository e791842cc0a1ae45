#include "server.h"

#include <chrono>

#include "quorate/client_session.h"
#include "quorate/status.h"

namespace coordination {
namespace {

constexpr int kCallsMax = 1000;  // each running call has a thread

// Most errors concern only this member or this moment, so the client should try another member.
grpc::Status ToGrpc(const absl::Status& error) {
  grpc::StatusCode code = grpc::UNAVAILABLE;
  if (absl::IsInvalidArgument(error)) code = grpc::INVALID_ARGUMENT;
  if (quorate::ReasonOf(error) == quorate::Reason::kSessionExpired) code = grpc::FAILED_PRECONDITION;
  return {code, std::string(error.message())};
}

}  // namespace

absl::StatusOr<int> Server::Start(const std::string& address) {
  int port = 0;
  server_ = grpc::ServerBuilder()
                .AddListeningPort(address, grpc::InsecureServerCredentials(), &port)
                .AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0)
                .SetResourceQuota(grpc::ResourceQuota().SetMaxThreads(kCallsMax))
                .RegisterService(this)
                .BuildAndStart();
  if (server_ == nullptr) return absl::UnavailableError("can't listen at " + address);
  return port;
}

Server::~Server() {
  if (server_ != nullptr) server_->Shutdown(std::chrono::system_clock::now());  // cancels the watches
}

grpc::Status Server::Register(grpc::ServerContext*, const RegisterRequest*, RegisterResponse* response) {
  const absl::StatusOr<quorate::SessionId> client = member_.OpenSession();
  if (!client.ok()) return ToGrpc(client.status());
  response->set_client(client->ToString());
  return grpc::Status::OK;
}

grpc::Status Server::Execute(grpc::ServerContext*, const ExecuteRequest* request, Result* result) {
  const absl::StatusOr<quorate::SessionId> client = quorate::SessionId::Parse(request->client());
  if (!client.ok()) return ToGrpc(client.status());
  // A client sends one command at a time, so it no longer waits for those with lower numbers.
  quorate::WriteOptions options;
  options.id = {.session = *client, .sequence = request->sequence(), .settled_below = request->sequence()};
  Record record;
  *record.mutable_command() = request->command();
  const absl::StatusOr<std::string> written = member_.Write(record.SerializeAsString(), options);
  if (!written.ok()) return ToGrpc(written.status());
  result->ParseFromString(*written);
  return grpc::Status::OK;
}

grpc::Status Server::List(grpc::ServerContext*, const ListRequest*, Listing* listing) {
  // The copy is taken on the apply thread. The scan runs on this one, and holds up no write.
  const absl::StatusOr<State> state = member_.Read([&] { return store_.state; });
  if (!state.ok()) return ToGrpc(state.status());
  *listing->mutable_position() = state->last_applied;
  for (const auto& [name, lock] : state->locks) *listing->add_locks() = lock;
  for (const auto& [name, counter] : state->counters) *listing->add_counters() = counter;
  return grpc::Status::OK;
}

grpc::Status Server::Watch(grpc::ServerContext* call, const WatchRequest* request, grpc::ServerWriter<Change>* out) {
  Position seen = request->after();
  while (!call->IsCancelled()) {
    // Read fails on a member that is cut off, so its watchers move on instead of waiting in vain.
    const absl::StatusOr<State> state = member_.Read([&] { return store_.state; });
    if (!state.ok()) return ToGrpc(state.status());
    const Feed& feed = state->feed;
    if (seen < feed.begins_after) return {grpc::OUT_OF_RANGE, "the feed doesn't reach back to that position"};
    if (state->last_applied < seen) return {grpc::OUT_OF_RANGE, "that position is from another life of the service"};
    for (auto next = feed.changes.upper_bound(seen); next != feed.changes.end(); ++next) {
      if (!out->Write(next->second)) return grpc::Status::CANCELLED;
      seen = next->first;
    }
    store_.feed_signal.WaitForChangeAfter(seen, absl::Seconds(1));
  }
  return grpc::Status::CANCELLED;
}

}  // namespace coordination
