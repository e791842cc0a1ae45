#include "cluster/server/bounds.h"

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "base/request_bounds.h"
#include "cluster/server/api_table.h"
#include "wire/codec.h"

namespace quorate::kafka {
namespace {

// A request above this weight counts against the budget of queued requests with its weight too, so that the server
// reads no further heavy requests while it works on a few.
constexpr uint64_t kLightRequestBytesMax = 1u << 20;
// Every connection may have a request that waits, so those count from a lower weight on.
constexpr uint64_t kLightWaitingBytesMax = 64u << 10;

}  // namespace

uint64_t RequestWeightMax(Bounds bounds, MemoryBudget memory) {
  constexpr uint64_t kCopies = 64;
  return memory.one_message() / (bounds.is_copied ? kCopies : 1);
}

absl::Status DecodeWithinBounds(Exchange* exchange, wire::Value request, Bounds bounds) {
  const Call& call = exchange->call;
  MessageWeight weight(RequestWeightMax(bounds, MemoryBudget::OfProcess()));
  absl::Status decoded = wire::DecodeInto(request, call.header.api->key, call.body, call.version(), call.frame,
                                          {&weight, call.context.client_id.size()});
  if (!decoded.ok()) return decoded;
  const uint64_t bytes = weight.bytes();
  if (bounds.waits_for_other_clients ? bytes > kLightWaitingBytesMax && !exchange->ReserveWaiting(bytes)
                                     : bytes > kLightRequestBytesMax && !exchange->Reserve(bytes)) {
    return absl::ResourceExhaustedError("too many large requests are in progress; the client may retry");
  }
  return absl::OkStatus();
}

absl::Status CheckResponseSize(Bounds bounds, uint64_t bytes) {
  MessageWeight weight(MemoryBudget::OfProcess().one_message());
  if (bounds.limits_own_response || weight.AddBytes(bytes)) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("the response is too large: ", weight.Objection()));
}

// A batch on its way to the disk takes far more memory than any other item, so batches are weighed on their own. One
// partition's batches are appended in a row, possibly by the journal's thread, so that too many look like a hung disk.
absl::Status CheckBatchCount(uint64_t batches, absl::FunctionRef<std::vector<BatchTarget>()> list) {
  constexpr uint64_t kQueuedBatchBytes = 1024;
  constexpr uint64_t kRepeatsMax = 1000;
  if (batches <= kRepeatsMax) return absl::OkStatus();
  if (MessageWeight weight(MemoryBudget::OfProcess().one_message()); !weight.AddBytes(batches * kQueuedBatchBytes)) {
    return absl::InvalidArgumentError(absl::StrCat("the request writes too many batches: ", weight.Objection()));
  }
  absl::flat_hash_set<BatchTarget> targets(batches);
  for (const BatchTarget& target : list()) targets.insert(target);
  if (batches - targets.size() <= kRepeatsMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the request repeats partitions more than ", kRepeatsMax, " times; split it"));
}

}  // namespace quorate::kafka
