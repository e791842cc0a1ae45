#include "etcd_locks.h"

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "compare/system.h"
#include "etcd.grpc.pb.h"

namespace quorate::bench {
namespace {

namespace etcd = etcdserverpb;

constexpr int kCallers = 64;
constexpr int64_t kOldLease = 1;
constexpr int64_t kNewLease = 2;

template <typename Response, typename Stub, typename Request>
bool Call(Stub& stub, grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Response*),
          const Request& request, Response* response) {
  grpc::ClientContext context;
  context.set_deadline(absl::ToChronoTime(absl::Now() + absl::Seconds(60)));
  return (stub.*method)(&context, request, response).ok();
}

// One transaction for each lock, as etcd's own Mutex needs without a rival.
bool TakeLocks(etcd::KV::Stub& keys, int64_t lease, int locks) {
  std::atomic<int> next = 0;
  std::atomic<int> taken = 0;
  const auto take = [&] {
    for (int lock = next++; lock < locks; lock = next++) {
      etcd::TxnRequest request;
      etcd::Compare& is_absent = *request.add_compare();
      is_absent.set_key(absl::StrCat("jobs/", lock));
      is_absent.set_target(1);
      is_absent.set_create_revision(0);
      etcd::PutRequest& put = *request.add_success()->mutable_request_put();
      put.set_key(is_absent.key());
      put.set_lease(lease);
      etcd::TxnResponse response;
      if (Call(keys, &etcd::KV::Stub::Txn, request, &response) && response.succeeded()) ++taken;
    }
  };
  std::vector<std::jthread> callers(kCallers);
  for (std::jthread& caller : callers) caller = std::jthread(take);
  callers.clear();
  return taken == locks;
}

}  // namespace

absl::StatusOr<absl::Duration> MoveEtcdLocks(const std::string& folder, int locks) {
  const compare::Contender contender = compare::EtcdContender();
  if (!contender.missing.empty()) return absl::NotFoundError(contender.missing);
  const std::vector<int> ports = testing::FreePorts(compare::kNodes * compare::kPortsPerNode);
  const std::unique_ptr<compare::System> system = contender.make(folder, ports, compare::Tuning::kDefault);
  if (absl::Status formatted = system->Format(); !formatted.ok()) return formatted;
  if (absl::Status started = system->StartAll(); !started.ok()) return started;
  const absl::StatusOr<int> leader = system->WaitUntilWhole(absl::Seconds(60));
  if (!leader.ok()) return leader.status();
  const int port = ports[static_cast<size_t>(*leader) * compare::kPortsPerNode];
  const auto channel = grpc::CreateChannel(absl::StrCat("127.0.0.1:", port), grpc::InsecureChannelCredentials());
  etcd::KV::Stub keys(channel);
  etcd::Lease::Stub leases(channel);

  etcd::LeaseResponse nothing;
  for (const int64_t id : {kOldLease, kNewLease}) {
    etcd::LeaseGrantRequest grant;
    grant.set_id(id);
    grant.set_ttl(3600);
    if (!Call(leases, &etcd::Lease::Stub::LeaseGrant, grant, &nothing))
      return absl::UnknownError("etcd grants no lease");
  }
  if (!TakeLocks(keys, kOldLease, locks)) return absl::UnknownError("etcd refuses the first owner a lock");
  const absl::Time began = absl::Now();
  etcd::LeaseRevokeRequest revoke;
  revoke.set_id(kOldLease);
  if (!Call(leases, &etcd::Lease::Stub::LeaseRevoke, revoke, &nothing) || !TakeLocks(keys, kNewLease, locks))
    return absl::UnknownError("etcd refuses the second owner a lock");
  return absl::Now() - began;
}

}  // namespace quorate::bench
