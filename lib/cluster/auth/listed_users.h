// File: cluster/auth/listed_users.h
//
// Makes the cluster's SCRAM credentials follow the edits of quorate.sasl.scram.listed.users, which `server --env` fills
// from KAFKA_CLIENT_USERS. The node notes the listed users' credentials in the file `scram-listed`. At its next start,
// it compares the list with those notes, and asks the controller to delete, replace or create what differs.
//
// Only an edit causes a change, so nodes with an old and a new list don't undo each other's work in a rolling restart.
// The salt tells where a credential comes from: a replacement keeps it, and an admin's client draws a new one.
//
// InForce is thread-safe. OnMetadata and the callback of Parts::alter run on the publishers' thread.
#ifndef QUORATE_CLUSTER_AUTH_LISTED_USERS_H_
#define QUORATE_CLUSTER_AUTH_LISTED_USERS_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "cluster/auth/scram_users.h"
#include "controller/admin_requests.h"
#include "quorate/file_system.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"
#include "quorate/node.h"
#include "quorate/node_options.h"
#include "quorate/scram.h"

namespace quorate::node {

class ListedUsers final : public MetadataPublisher, public std::enable_shared_from_this<ListedUsers> {
 public:
  using Key = std::pair<std::string, ScramMechanism>;
  using Altered = absl::AnyInvocable<void(absl::StatusOr<controller::AlterScramUsersResponse>) &&>;
  using Alter = std::function<void(controller::AlterScramUsersRequest, absl::Duration, Altered)>;

  struct Parts {
    FileSystem* files = nullptr;
    std::string directory = {};  // empty: the node keeps no files
    ClusterId cluster = {};
    std::vector<ScramUser> formatted = {};  // ScramUsers::formatted
    std::shared_ptr<LogSink> log_sink = {};
    std::function<MetadataImagePtr()> image = {};
    Alter alter = {};
  };

  // Reads the notes, and blocks meanwhile. Returns null if there is no list to follow.
  static absl::StatusOr<std::shared_ptr<ListedUsers>> Open(const NodeOptions& options, Parts parts);
  explicit ListedUsers(Parts parts) : parts_(std::move(parts)) {}

  // Returns what becomes of a stored credential, so that a revoked password fails even without a controller.
  [[nodiscard]] std::optional<ScramCredential> InForce(const Key& key, const ScramCredential& stored) const;

  void OnMetadata(const MetadataImagePtr& /*image*/, const MetadataDelta& /*delta*/) override { Advance(); }

 private:
  struct Entry {
    std::string password = {};                   // empty: the user has left the list
    std::optional<ScramCredential> noted = {};   // empty: the user is new in the list
    std::optional<ScramCredential> wanted = {};  // with the noted salt, if there is one
  };

  void Advance();
  [[nodiscard]] controller::AlterScramUsersRequest NextChanges(const MetadataImage& image) const;
  void OnAltered(const absl::StatusOr<controller::AlterScramUsersResponse>& response);
  [[nodiscard]] absl::Status WriteNotes(const MetadataImage& image) const;
  void ReportFailure(const absl::Status& cause);

  const Parts parts_;
  std::map<Key, Entry> entries_;  // constant after Open
  bool has_notes_ = false;
  std::atomic<bool> is_done_{false};
  bool is_asking_ = false;
  bool has_failed_ = false;
};

// Attaches a ListedUsers to `node` and `users`, if there is a list. Call it before the node serves any port.
absl::Status FollowListedUsers(Node* node, const NodeOptions& options, const NodeDependencies& dependencies,
                               ScramUsers* users, ListedUsers::Alter alter);

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_AUTH_LISTED_USERS_H_
