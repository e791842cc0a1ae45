// File: service/by_key/all_partitions.h
//
// Puts one question to every partition of a topic, as ordinary queries of a KeyRouter
// (docs/internals/calls-by-key.md).
#ifndef QUORATE_SERVICE_BY_KEY_ALL_PARTITIONS_H_
#define QUORATE_SERVICE_BY_KEY_ALL_PARTITIONS_H_

#include <cstddef>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "quorate/proposal_client.h"
#include "service/by_key/key_router.h"

namespace quorate::service {

// So many queries of one call are open at a time. They stop counting after a short period, so that partitions without
// a majority don't use up the others' time. The second bound, or half of the router's window, includes those.
inline constexpr size_t kFreshQueriesMax = 64;
inline constexpr size_t kOpenQueriesMax = 1024;

using AllAnswers = absl::StatusOr<std::vector<absl::StatusOr<ReadAnswer>>>;

struct CallToAll {
  std::string topic = {};
  std::string question = {};
  absl::Duration timeout = {};
  // Runs once, as KeyCall::done does. It gets an error only if the topic's partitions never became known.
  absl::AnyInvocable<void(AllAnswers)&&> done = {};
};

// Any thread may call it.
void AskAllPartitions(KeyRouter& router, CallToAll call);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_BY_KEY_ALL_PARTITIONS_H_
