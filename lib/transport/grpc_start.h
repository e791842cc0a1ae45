// File: transport/grpc_start.h
//
// Keeps gRPC from starting in a shortage. gRPC starts with a process's first channel or server, and stops with the
// last. If it then gets no descriptor, it aborts the process. If it gets no thread, it goes on without, and its calls
// and its shutdown hang. It has no way to report either.
//
// Thread-safe.
#ifndef QUORATE_LIB_TRANSPORT_GRPC_START_H_
#define QUORATE_LIB_TRANSPORT_GRPC_START_H_

#include "absl/status/status.h"

namespace quorate::transport {

// Each channel and each server has one of these, which shows that gRPC runs.
class GrpcInUse {
 public:
  GrpcInUse();
  ~GrpcInUse();
  GrpcInUse(const GrpcInUse&) = delete;
  GrpcInUse& operator=(const GrpcInUse&) = delete;
};

// Unless gRPC runs, takes as many descriptors and threads as its start needs, and gives them back. Fails with
// kUnreachable if the process doesn't get them. Another thread can still take them before gRPC does.
absl::Status CheckGrpcCanStart();

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_GRPC_START_H_
