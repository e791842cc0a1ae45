#include "cluster/requests/stamp.h"

#include <algorithm>
#include <cstddef>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/little_endian.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::requests {
namespace {

// A stamp has the form of a protocol buffer's field 2046, which no request uses. Its content is Stamp's members in
// order, little-endian.
constexpr absl::string_view kStampTag = "\xf2\x7f";
constexpr uint8_t kStampBytes = 44;
constexpr size_t kStampSendersMax = 16'384;

absl::Status RetryElsewhere(absl::string_view why) {
  const StatusDetail detail{
      .reason = Reason::kNotLeader, .outcome = Outcome::kNotApplied, .kafka_error = kafka_errors::kNotController};
  return MakeError(detail, why);
}

}  // namespace

std::string EncodeStamp(const Stamp& stamp) {
  std::string bytes(kStampTag);
  AppendLittleEndian(kStampBytes, &bytes);
  AppendLittleEndian(stamp.cluster.value().high(), &bytes);
  AppendLittleEndian(stamp.cluster.value().low(), &bytes);
  AppendLittleEndian<int32_t>(stamp.to.value(), &bytes);
  AppendLittleEndian<int32_t>(stamp.epoch.value(), &bytes);
  AppendLittleEndian<int32_t>(stamp.from.value(), &bytes);
  AppendLittleEndian(stamp.process, &bytes);
  AppendLittleEndian(stamp.abandoned, &bytes);
  return bytes;
}

absl::Status WrongAddressee(ClusterId cluster, NodeId self) {
  return RetryElsewhere(absl::StrCat("the request is for another node, but its address leads to node ", self.value(),
                                     " of cluster ", cluster.ToString(), "; check DNS and the advertised listeners"));
}

absl::Status StampChecker::Take(absl::string_view* request, const std::string& principal, Epoch epoch) {
  if (!absl::ConsumePrefix(request, kStampTag)) return absl::OkStatus();
  ByteReader in(*request);
  const auto length = in.Take<uint8_t>();
  const auto high = in.Take<uint64_t>();
  const Stamp stamp{.cluster = ClusterId(Uuid(high, in.Take<uint64_t>())),
                    .to = NodeId(in.Take<int32_t>()),
                    .epoch = Epoch(in.Take<int32_t>()),
                    .from = NodeId(in.Take<int32_t>()),
                    .process = in.Take<int64_t>(),
                    .abandoned = in.Take<uint64_t>()};
  if (!in.ok() || length != kStampBytes) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "the request's stamp is malformed");
  }
  request->remove_prefix(sizeof(length) + length);
  if (stamp.cluster != cluster_ || stamp.to != self_) return WrongAddressee(cluster_, self_);
  if (stamp.epoch < epoch) {
    return RetryElsewhere(absl::StrCat("the request is for the controller of epoch ", stamp.epoch.value(),
                                       ", and the quorum is in epoch ", epoch.value()));
  }
  const MutexLock lock(mutex_);
  // Most entries then belong to processes that have ended. The others return with their next heartbeat.
  if (abandoned_.size() >= kStampSendersMax) abandoned_.clear();
  uint64_t& highest = abandoned_[{principal, stamp.from, stamp.process}];
  highest = std::max(highest, stamp.abandoned);
  return stamp.abandoned == highest ? absl::OkStatus() : RetryElsewhere("a later request has overtaken this one");
}

}  // namespace quorate::requests
