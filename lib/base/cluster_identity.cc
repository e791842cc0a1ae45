#include "base/cluster_identity.h"

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate {
namespace {

absl::Status OtherCluster(absl::string_view what) {
  return MakeError(
      {.reason = Reason::kWrongCluster,
       .outcome = Outcome::kNotApplied,
       .kafka_error = kafka_errors::kRebootstrapRequired},
      absl::StrCat(what, ". A client keeps the first cluster that it meets; to use this one, create a new client"));
}

// A server that has missed a recovery may still run, so the way back is closed.
bool IsSuccessorOf(const ClusterIdentity& next, const ClusterIdentity& kept) {
  if (next.history == kept.parent) return false;
  return next.is_restored || (next.parent != 0 && next.family == kept.family);
}

}  // namespace

std::string EncodeIdentity(const ClusterIdentity& identity) {
  std::string out;
  const Uuid& cluster = identity.cluster.value();
  for (const uint64_t number : {cluster.high(), cluster.low(), identity.history, identity.parent, identity.family})
    AppendLittleEndian(number, &out);
  AppendLittleEndian(static_cast<uint8_t>(identity.is_restored), &out);
  return out;
}

ClusterIdentity DecodeIdentity(absl::string_view bytes) {
  ByteReader in(bytes);
  const ClusterIdentity identity{ClusterId(Uuid{in.Take<uint64_t>(), in.Take<uint64_t>()}), in.Take<uint64_t>(),
                                 in.Take<uint64_t>(), in.Take<uint64_t>(), in.Take<uint8_t>() != 0};
  return in.ok() ? identity : ClusterIdentity();
}

bool IsOtherCluster(const absl::Status& status) {
  return ReasonOf(status) == Reason::kWrongCluster && KafkaErrorOf(status) == kafka_errors::kRebootstrapRequired;
}

absl::Status ClusterPin::Admit(const ClusterIdentity& server) {
  if (server.cluster.is_zero()) return absl::OkStatus();
  const MutexLock lock(mutex_);
  if (!kept_.cluster.is_zero() && server.cluster != kept_.cluster) {
    return OtherCluster(absl::StrCat("the server belongs to cluster ", server.cluster.ToString(), ", not to ",
                                     kept_.cluster.ToString()));
  }
  if (kept_.history != 0 && server.history == 0) {
    return MakeError(Reason::kNoLeader, Outcome::kNotApplied,
                     "the server has started empty, and hasn't joined this client's cluster yet");
  }
  if (kept_.history != 0 && server.history != kept_.history && !IsSuccessorOf(server, kept_)) {
    return OtherCluster("the server has this cluster's id, but another history, which is no restore or recovery of it");
  }
  // A replica that is still catching up doesn't know the parent.
  if (server.history != kept_.history || kept_.parent == 0) kept_ = server;
  return absl::OkStatus();
}

ClusterIdentity ClusterPin::kept() const {
  const MutexLock lock(mutex_);
  return kept_;
}

}  // namespace quorate
