// A member's gRPC server (coordination.proto). Destroy it before its member.
#ifndef QUORATE_EXAMPLES_COORDINATION_SERVER_H_
#define QUORATE_EXAMPLES_COORDINATION_SERVER_H_

#include <grpcpp/grpcpp.h>

#include <memory>
#include <string>

#include "coordination.grpc.pb.h"
#include "quorate/quorum_member.h"
#include "store.h"

namespace coordination {

class Server final : public Coordination::Service {
 public:
  Server(quorate::QuorumMember& member, Store& store) : member_(member), store_(store) {}
  ~Server() override;

  // Listens at HOST:PORT, and returns the port. Port 0 picks a free one.
  absl::StatusOr<int> Start(const std::string& address);

 private:
  grpc::Status Register(grpc::ServerContext*, const RegisterRequest*, RegisterResponse* response) override;
  grpc::Status Execute(grpc::ServerContext*, const ExecuteRequest* request, Result* result) override;
  grpc::Status List(grpc::ServerContext*, const ListRequest*, Listing* listing) override;
  grpc::Status Watch(grpc::ServerContext* call, const WatchRequest* request, grpc::ServerWriter<Change>* out) override;

  quorate::QuorumMember& member_;
  Store& store_;
  std::unique_ptr<grpc::Server> server_;
};

}  // namespace coordination

#endif  // QUORATE_EXAMPLES_COORDINATION_SERVER_H_
