// File: cluster/server/handlers/auto_create.h
//
// Creates the topics that a client needs but didn't ask to create. The responses of Metadata and FindCoordinator can't
// say why that failed, so the reason is logged.
//
// Calls may come from any thread.
#ifndef QUORATE_CLUSTER_SERVER_HANDLERS_AUTO_CREATE_H_
#define QUORATE_CLUSTER_SERVER_HANDLERS_AUTO_CREATE_H_

#include <cstddef>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/strings/string_view.h"
#include "cluster/server/handlers/backend.h"
#include "wire/errors.h"

namespace quorate::kafka {

// The topics that no retry will create, with their errors.
using RefusedTopics = absl::flat_hash_map<std::string, wire::ErrorCode>;
using AfterCreation = absl::AnyInvocable<void(const MetadataImage& image, RefusedTopics refused) &&>;

// Passes on a backend with the settings for new topics, which is valid only during `then`. A node without Kafka topics
// lacks the operator's settings, and asks a broker that has such topics. If that fails, `then` gets null, and the log
// says why `topic` wasn't created.
void WithCreationSettings(const Backend& backend, std::string topic,
                          absl::AnyInvocable<void(const Backend* creator) &&> then);

// Creates any number of topics that differ only in their names, and waits briefly for them to appear in this node's
// metadata. `then` gets the newest metadata, even if the creation fails. The client retries if a topic is still
// missing. `call` must live until `then` has run.
void CreateTopicsAndThen(const Backend& backend, const Call& call, controller::CreateTopicsRequest creation,
                         AfterCreation then);

// Logs that `count` topics, among them `example`, weren't created.
void LogFailedCreation(const Backend& backend, absl::string_view example, size_t count, absl::string_view why);
// Reports the problem auto_create_failed, which ends when the topic exists.
void NoteFailedCreation(const Backend& backend, const std::string& topic, absl::string_view why);

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_HANDLERS_AUTO_CREATE_H_
