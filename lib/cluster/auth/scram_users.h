// File: cluster/auth/scram_users.h
//
// The SCRAM credentials against which a node checks logins. They are stored in the metadata log. However, that log is
// readable only once there is a quorum. And to form a quorum, the controllers must first log in to each other. So a
// node keeps a copy in the file `scram-users` of its metadata directory, and uses the copy until the node has caught up
// with the log.
// The first copy comes from `storage format --add-scram`. The node rewrites the file whenever the users change, so a
// deleted user doesn't come back with a restart.
//
// The file doesn't exist if the cluster never had a SCRAM user. docs/internals/formats/records.md describes its format.
//
// Find, Decoy and SetHistory are thread-safe and read no file. OnMetadata runs on the thread that calls all
// MetadataPublishers, and writes the file there. A burst of changes arrives as one call, so it causes only one write.
#ifndef QUORATE_CLUSTER_AUTH_SCRAM_USERS_H_
#define QUORATE_CLUSTER_AUTH_SCRAM_USERS_H_

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "metadata/security_sections.h"
#include "quorate/file_system.h"
#include "quorate/history.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"
#include "quorate/scram.h"
#include "security/scram.h"

namespace quorate::node {

class ListedUsers;

// Returns whether `image` includes the first batch of the metadata log. That batch sets metadata.version and holds the
// users that were passed to `storage format`.
bool HasFirstBatch(const MetadataImage& image);

// These handle a file in the format of `scram-users`, and block. A missing file reads as null.
absl::StatusOr<MetadataImagePtr> ReadUsersFile(FileSystem* files, const std::string& directory, absl::string_view name);
absl::Status WriteUsersFile(FileSystem* files, const std::string& directory, absl::string_view name,
                            const std::vector<ScramUser>& users);
absl::Status RemoveUsersFile(FileSystem* files, const std::string& path);

// Returns the salt and iterations of a user that nodes create by themselves. Several may do that at the same time, so
// they must agree.
ScramCredential DerivedForm(const ClusterId& cluster, ScramMechanism mechanism, absl::string_view name);

class ScramUsers final : public MetadataPublisher {
 public:
  // Reads the file `scram-users`, and blocks meanwhile. Fails with kCorruption if the file is damaged. If `directory`
  // is the empty string, no file is read or written.
  static absl::StatusOr<std::shared_ptr<ScramUsers>> Open(FileSystem* files, std::string directory,
                                                          std::shared_ptr<LogSink> log_sink);
  ScramUsers(FileSystem* files, std::string directory, std::shared_ptr<LogSink> log_sink);

  [[nodiscard]] const std::string& directory() const { return directory_; }
  // Find then respects the changes that `listed` has yet to commit. Call it before any login.
  void set_listed(std::shared_ptr<const ListedUsers> listed) { listed_ = std::move(listed); }

  // `image` must be the node's newest metadata image.
  [[nodiscard]] std::optional<ScramCredential> Find(const MetadataImage& image, ScramMechanism mechanism,
                                                    absl::string_view name) const;
  // Returns a credential that no password matches, and that looks like those of Find. Its secret is the quorum's
  // history id, which is random, the same on all nodes, and never sent to a client. The first call after a change
  // visits every user.
  [[nodiscard]] ScramCredential Decoy(const MetadataImage& image, const ClusterId& cluster, ScramMechanism mechanism,
                                      absl::string_view name);
  void SetHistory(const HistoryId& history);
  // The users that `storage format --add-scram` wrote to the file. The list is empty if the node has since rewritten
  // the file with the users from the metadata log.
  [[nodiscard]] const std::vector<ScramUser>& formatted() const { return formatted_; }

  // Call it on the quorum's strand (its serial executor) for each new image. If the method returns true, the caller
  // must register this object as a MetadataPublisher. The method returns true at most once, and never in a cluster
  // without SCRAM users.
  [[nodiscard]] bool BeginsPublishing(const MetadataImage& image);
  // The node calls this method only after its metadata has caught up with the log.
  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) override;

 private:
  struct Salts {
    std::set<security::CredentialForm> forms;
    bool has_derived = false;  // see DerivedForm
  };

  [[nodiscard]] const metadata::Ref<metadata::ScramTable>& CurrentUsers(const MetadataImage& image) const;

  FileSystem* const files_;
  const std::string directory_;
  const std::shared_ptr<LogSink> log_sink_;
  MetadataImagePtr stored_;  // the users that Open read from the file; null if there was no file
  std::vector<ScramUser> formatted_;
  std::string first_decoy_key_;  // random, if there are formatted users
  std::shared_ptr<const ListedUsers> listed_;
  std::atomic<bool> caught_up_{false};
  bool is_publisher_ = false;  // used on the strand only

  Mutex decoy_mutex_;
  HistoryId history_ QUORATE_GUARDED_BY(decoy_mutex_);
  metadata::Ref<metadata::ScramTable> surveyed_ QUORATE_GUARDED_BY(decoy_mutex_);  // the table that salts_ describes
  std::map<ScramMechanism, Salts> salts_ QUORATE_GUARDED_BY(decoy_mutex_);

  // Used on the publishers' thread only.
  metadata::Ref<metadata::ScramTable> written_;
  bool is_failing_ = false;
};

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_AUTH_SCRAM_USERS_H_
