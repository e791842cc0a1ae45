#include "cluster/auth/listed_users.h"

#include <algorithm>
#include <array>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/null_argument.h"
#include "base/text.h"
#include "base/utf8.h"
#include "controller/admin_decisions.h"
#include "metadata/image_state.h"
#include "quorate/kafka_errors.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"
#include "security/scram.h"
#include "storage/layout.h"

namespace quorate::node {
namespace {

constexpr char kListedUsersKey[] = "quorate.sasl.scram.listed.users";
constexpr absl::string_view kListedUsersName = "scram-listed";
constexpr absl::Duration kListedUsersTimeout = absl::Seconds(30);

// Returns the passwords by name. A user whose credentials must stay has an empty one.
std::map<std::string, std::string> ListedPasswords(const std::string& list, const NodeOptions& options) {
  std::map<std::string, std::string> passwords;
  for (const absl::string_view entry : absl::StrSplit(list, ',', absl::SkipWhitespace())) {
    const std::pair<std::string, std::string> user =
        absl::StrSplit(absl::StripAsciiWhitespace(entry), absl::MaxSplits(' ', 1));
    passwords.insert(user);
  }
  // The nodes that haven't restarted yet still log in with the old password.
  for (const auto& [name, listener] : options.security.listeners) {
    if (listener.login.has_value() && IsKnown(static_cast<ScramMechanism>(listener.login->mechanism))) {
      passwords[listener.login->username].clear();
    }
  }
  return passwords;
}

ScramCredential WithPassword(const ScramCredential& form, ScramMechanism mechanism, absl::string_view password) {
  const auto sasl = static_cast<SaslMechanism>(mechanism);
  return MakeScramCredential(sasl, SaltPassword(sasl, password, form.salt, form.iterations), form.salt,
                             form.iterations);
}

// Release 0.4 took a variable's line end for a part of its last password.
bool HasPasswordWithLineEnd(const ScramCredential& stored, ScramMechanism mechanism, const std::string& password) {
  const auto ends_with = [&](const char* end) { return stored == WithPassword(stored, mechanism, password + end); };
  return !ends_with("") && std::ranges::any_of(std::array{"\n", "\r\n", "\r"}, ends_with);
}

}  // namespace

absl::StatusOr<std::shared_ptr<ListedUsers>> ListedUsers::Open(const NodeOptions& options, Parts parts) {
  const auto list = options.properties.find(kListedUsersKey);
  if (list == options.properties.end() || parts.directory.empty()) return std::shared_ptr<ListedUsers>();
  const absl::StatusOr<MetadataImagePtr> notes = ReadUsersFile(parts.files, parts.directory, kListedUsersName);
  if (!notes.ok()) return notes.status();
  auto users = std::make_shared<ListedUsers>(std::move(parts));
  users->has_notes_ = *notes != nullptr;
  if (users->has_notes_) {
    (*notes)->state().scram().table()->ForEach([&](const ScramUser& user) {
      users->entries_[{user.name, user.mechanism}].noted = user.credential;
      return true;
    });
  }
  for (const auto& [name, password] : ListedPasswords(list->second, options)) {
    for (const ScramMechanism mechanism : {ScramMechanism::kSha256, ScramMechanism::kSha512}) {
      const Key key(name, mechanism);
      Entry& entry = users->entries_[key];
      entry.password = password;
      entry.wanted =
          WithPassword(entry.noted.value_or(DerivedForm(users->parts_.cluster, mechanism, name)), mechanism, password);
      // A name that SCRAM can't have is only a PLAIN account.
      if (password.empty() || !controller::CheckScramChange({name, mechanism, entry.wanted}).ok())
        users->entries_.erase(key);
    }
  }
  // The directory may have been formatted without the list, or by an earlier release.
  if (!users->has_notes_) {
    absl::Status noted =
        NoteListedUsers(users->parts_.files, users->parts_.directory, options, users->parts_.formatted);
    if (!noted.ok()) return noted;
  }
  if (users->entries_.empty()) users.reset();
  return users;
}

std::optional<ScramCredential> ListedUsers::InForce(const Key& key, const ScramCredential& stored) const {
  const auto found = entries_.find(key);
  if (is_done_.load() || found == entries_.end()) return stored;
  const Entry& entry = found->second;
  if (!entry.noted.has_value() || entry.noted == entry.wanted) return stored;
  const bool is_from_list =
      stored.salt == entry.noted->salt || stored.salt == DerivedForm(parts_.cluster, key.second, key.first).salt;
  return is_from_list ? entry.wanted : stored;
}

controller::AlterScramUsersRequest ListedUsers::NextChanges(const MetadataImage& image) const {
  controller::AlterScramUsersRequest request;
  for (const auto& [key, entry] : entries_) {
    // A request may name a user only once.
    if (!request.changes.empty() && request.changes.back().name == key.first) continue;
    const ScramCredential* const stored = image.state().scram().table()->Find(key.first, key.second);
    // A node without notes can't tell a new user from one whose credentials an admin has deleted.
    const bool is_due = stored == nullptr ? has_notes_ && !entry.noted.has_value() : InForce(key, *stored) != *stored;
    if (is_due) {
      request.changes.push_back({key.first, key.second, entry.wanted});
    } else if (stored != nullptr && !has_notes_ && parts_.formatted.empty() &&
               HasPasswordWithLineEnd(*stored, key.second, entry.password)) {
      request.changes.push_back({key.first, key.second, WithPassword(*stored, key.second, entry.password)});
    }
  }
  return request;
}

// After a failure, the next image brings the next attempt.
void ListedUsers::Advance() {
  if (is_done_.load() || is_asking_) return;
  const MetadataImagePtr image = parts_.image();
  if (!HasFirstBatch(*image)) return;
  controller::AlterScramUsersRequest request = NextChanges(*image);
  if (request.changes.empty()) {
    const absl::Status written = WriteNotes(*image);
    if (!written.ok()) ReportFailure(written);
    is_done_.store(written.ok());
    return;
  }
  is_asking_ = true;
  parts_.alter(std::move(request), kListedUsersTimeout,
               [self = shared_from_this()](const auto& response) { self->OnAltered(response); });
}

void ListedUsers::OnAltered(const absl::StatusOr<controller::AlterScramUsersResponse>& response) {
  is_asking_ = false;
  if (!response.ok()) return ReportFailure(response.status());
  for (const auto& user : response->users) {
    if (KafkaErrorOf(user.status) == kafka_errors::kResourceNotFound) return;  // another node was faster
    if (!user.status.ok()) return ReportFailure(user.status);
  }
  Advance();
}

absl::Status ListedUsers::WriteNotes(const MetadataImage& image) const {
  std::vector<ScramUser> notes;
  for (const auto& [key, entry] : entries_) {
    if (!entry.wanted.has_value()) continue;
    notes.push_back({key.first, key.second, *entry.wanted});
    const ScramCredential* const stored = image.state().scram().table()->Find(key.first, key.second);
    // Each node formats with salts of its own, and the cluster takes those of one.
    if (stored == nullptr || (entry.noted == entry.wanted && parts_.formatted.empty())) continue;
    if (*stored == WithPassword(*stored, key.second, entry.password)) {
      notes.back().credential = *stored;
    } else if (!has_failed_) {
      parts_.log_sink->Write(
          LogLevel::kWarning, "node",
          absl::StrCat("event=scram_password_differs user=", QuotedText(key.first),
                       " mechanism=", ScramMechanismName(key.second),
                       " effect=\"the stored password stays valid; change or delete it with quorate configs\""));
    }
  }
  return WriteUsersFile(parts_.files, parts_.directory, kListedUsersName, notes);
}

void ListedUsers::ReportFailure(const absl::Status& cause) {
  if (ReasonOf(cause) == Reason::kShuttingDown || std::exchange(has_failed_, true)) return;
  parts_.log_sink->Write(LogLevel::kWarning, "node",
                         absl::StrCat("event=listed_users_not_stored cause=", QuotedText(ShownStatus(cause))));
}

absl::Status FollowListedUsers(Node* node, const NodeOptions& options, const NodeDependencies& dependencies,
                               ScramUsers* users, ListedUsers::Alter alter) {
  const absl::StatusOr<std::shared_ptr<ListedUsers>> listed =
      ListedUsers::Open(options, {.files = dependencies.files,
                                  .directory = users->directory(),
                                  .cluster = dependencies.directory->identity().cluster_id,
                                  .formatted = users->formatted(),
                                  .log_sink = dependencies.log_sink,
                                  .image = [node] { return node->image(); },
                                  .alter = std::move(alter)});
  if (!listed.ok() || *listed == nullptr) return listed.status();
  users->set_listed(*listed);
  node->AddPublisher(*listed);
  return absl::OkStatus();
}

}  // namespace quorate::node

namespace quorate {

// The formatted users enter the cluster when it is founded, whatever the list says by then.
absl::Status NoteListedUsers(FileSystem* files, const std::string& path, const NodeOptions& options,
                             const std::vector<ScramUser>& users) {
  if (files == nullptr) return NullArgument("the file system");
  const auto list = options.properties.find(node::kListedUsersKey);
  std::map<std::string, std::string> passwords;
  if (list != options.properties.end()) passwords = node::ListedPasswords(list->second, options);
  std::vector<ScramUser> notes = users;
  std::erase_if(notes, [&](const ScramUser& user) {
    const std::string& password = passwords[user.name];
    return password.empty() || user.credential != node::WithPassword(user.credential, user.mechanism, password);
  });
  if (!notes.empty()) return node::WriteUsersFile(files, path, node::kListedUsersName, notes);
  // An interrupted format may have left notes.
  return node::RemoveUsersFile(files, storage::JoinPath(path, node::kListedUsersName));
}

}  // namespace quorate
