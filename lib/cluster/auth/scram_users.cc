#include "cluster/auth/scram_users.h"

#include <cstdint>
#include <set>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "base/null_argument.h"
#include "base/text.h"
#include "base/utf8.h"
#include "cluster/auth/listed_users.h"
#include "controller/admin_decisions.h"
#include "metadata/image_builder.h"
#include "metadata/record_codec.h"
#include "quorate/limits.h"
#include "quorate/security.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "security/sasl.h"
#include "storage/directory_hold.h"
#include "storage/layout.h"

namespace quorate::node {
namespace {

constexpr absl::string_view kScramUsersName = "scram-users";
constexpr absl::string_view kScramUsersMagic = "QSCRAM01";
constexpr uint32_t kUserRecordBytesMax = 8192;
// The users passed to `storage format` must fit into the first batch of the cluster's metadata log.
constexpr size_t kFormattedUsersMax = 1000;
// A login waits while the salts are derived. So a larger table is simply taken to have a derived one.
constexpr size_t kDerivedSaltsCheckedMax = 2000;

// Returns the header of the users file. The file holds the users as of the metadata log offset `end`. `storage format`
// writes the file with offset 0.
std::string UsersFileHeader(Offset end) {
  std::string bytes(kScramUsersMagic);
  AppendLittleEndian(end.value(), &bytes);
  return bytes;
}

void AppendUser(const ScramUser& user, std::string* bytes) {
  const std::string record =
      metadata::EncodeRecord(metadata::ScramCredentialRecord{user.name, user.mechanism, user.credential});
  AppendLittleEndian(static_cast<uint32_t>(record.size()), bytes);
  bytes->append(record);
}

absl::Status ReplaceUsersFile(FileSystem* files, const std::string& directory, std::string bytes,
                              absl::string_view name = kScramUsersName) {
  AppendLittleEndian(Crc32c(bytes), &bytes);
  const std::string path = storage::JoinPath(directory, name);
  const std::string temporary = absl::StrCat(path, storage::kTemporarySuffix);
  if (absl::Status status = RemoveUsersFile(files, temporary); !status.ok()) return status;
  const absl::StatusOr<std::unique_ptr<File>> file = files->CreatePrivate(temporary);
  if (!file.ok()) return file.status();
  if (absl::Status status = (*file)->WriteAt(0, {bytes}); !status.ok()) return status;
  if (absl::Status status = (*file)->Sync(); !status.ok()) return status;
  if (absl::Status status = files->Rename(temporary, path); !status.ok()) return status;
  return files->SyncDirectory(directory);
}

// Returns null if the bytes are damaged.
MetadataImagePtr ParseUsersFile(absl::string_view bytes) {
  if (bytes.size() < sizeof(uint32_t)) return nullptr;
  bytes.remove_suffix(sizeof(uint32_t));
  if (ReadLittleEndian<uint32_t>(bytes.data() + bytes.size()) != Crc32c(bytes)) return nullptr;
  if (!absl::ConsumePrefix(&bytes, kScramUsersMagic)) return nullptr;
  ByteReader reader(bytes);
  const Offset end(reader.Take<int64_t>());
  metadata::ImageBuilder builder(MetadataImage::Empty(), metadata::ImageBuilder::Delta::kNone);
  while (!reader.AtEnd()) {
    const auto record = metadata::DecodeRecord(reader.TakeString<uint32_t>(kUserRecordBytesMax));
    const bool is_user = record.ok() && std::holds_alternative<metadata::ScramCredentialRecord>(*record);
    if (!is_user || !builder.Replay(*record).ok()) return nullptr;
  }
  return std::move(builder).Build({end, Epoch()}).image;
}

}  // namespace

bool HasFirstBatch(const MetadataImage& image) { return image.FeatureLevel(kMetadataVersionFeature) != 0; }

absl::StatusOr<MetadataImagePtr> ReadUsersFile(FileSystem* files, const std::string& directory,
                                               absl::string_view name) {
  const std::string path = storage::JoinPath(directory, name);
  const absl::StatusOr<bool> exists = files->Exists(path);
  if (!exists.ok()) return exists.status();
  if (!*exists) return MetadataImagePtr();
  const absl::StatusOr<std::string> bytes =
      storage::ReadFile(files, path, uint64_t{kUserRecordBytesMax} * limits::kScramCredentialsMax);
  if (!bytes.ok()) return bytes.status();
  if (MetadataImagePtr users = ParseUsersFile(*bytes)) return users;
  return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                   absl::StrCat(path,
                                " is damaged. Copy it from another node of this cluster, or delete it: this "
                                "node then learns the SCRAM users from the metadata log"));
}

absl::Status WriteUsersFile(FileSystem* files, const std::string& directory, absl::string_view name,
                            const std::vector<ScramUser>& users) {
  std::string bytes = UsersFileHeader(Offset(0));
  for (const ScramUser& user : users) AppendUser(user, &bytes);
  return ReplaceUsersFile(files, directory, std::move(bytes), name);
}

absl::Status RemoveUsersFile(FileSystem* files, const std::string& path) {
  const absl::StatusOr<bool> exists = files->Exists(path);
  return exists.ok() && *exists ? files->Remove(path) : exists.status();
}

ScramCredential DerivedForm(const ClusterId& cluster, ScramMechanism mechanism, absl::string_view name) {
  return security::MakeDecoy(cluster.ToString(), static_cast<SaslMechanism>(mechanism), name, {});
}

ScramUsers::ScramUsers(FileSystem* files, std::string directory, std::shared_ptr<LogSink> log_sink)
    : files_(files), directory_(std::move(directory)), log_sink_(std::move(log_sink)) {}

absl::StatusOr<std::shared_ptr<ScramUsers>> ScramUsers::Open(FileSystem* files, std::string directory,
                                                             std::shared_ptr<LogSink> log_sink) {
  if (directory.empty()) return std::make_shared<ScramUsers>(files, "", std::move(log_sink));
  const absl::StatusOr<std::string> place = files->AbsolutePath(directory);
  if (!place.ok()) return place.status();
  auto users = std::make_shared<ScramUsers>(files, *place, std::move(log_sink));
  const absl::StatusOr<MetadataImagePtr> stored = ReadUsersFile(files, *place, kScramUsersName);
  if (!stored.ok()) return stored.status();
  if (*stored == nullptr) return users;
  users->stored_ = *stored;
  if (users->stored_->provenance().end != Offset(0)) return users;
  users->stored_->state().scram().table()->ForEach([&](const ScramUser& user) {
    users->formatted_.push_back(user);
    return true;
  });
  users->first_decoy_key_ = RandomSecret();
  return users;
}

const metadata::Ref<metadata::ScramTable>& ScramUsers::CurrentUsers(const MetadataImage& image) const {
  // Look the user up in the users file while that file is newer than `image`. The file is newer if it was written at a
  // higher offset of the metadata log.
  //
  // Once the node has caught up with the log, ignore the file even if its offset is higher. A forced recovery of the
  // quorum can shorten the log, and `image` might then never reach the file's offset.
  const bool is_behind = stored_ != nullptr && !caught_up_.load() &&
                         (!HasFirstBatch(image) || image.provenance().end < stored_->provenance().end);
  return (is_behind ? *stored_ : image).state().scram().table();
}

std::optional<ScramCredential> ScramUsers::Find(const MetadataImage& image, ScramMechanism mechanism,
                                                absl::string_view name) const {
  const ScramCredential* const credential = CurrentUsers(image)->Find(name, mechanism);
  if (credential == nullptr) return std::nullopt;
  if (listed_ == nullptr) return *credential;
  return listed_->InForce({std::string(name), mechanism}, *credential);
}

ScramCredential ScramUsers::Decoy(const MetadataImage& image, const ClusterId& cluster, ScramMechanism mechanism,
                                  absl::string_view name) {
  const metadata::Ref<metadata::ScramTable>& table = CurrentUsers(image);
  std::string key;
  Salts salts;
  {
    const MutexLock lock(decoy_mutex_);
    if (table.get() != surveyed_.get()) {
      std::map<ScramMechanism, Salts> found;
      table->ForEach([&](const ScramUser& user) {
        Salts& of_mechanism = found[user.mechanism];
        of_mechanism.forms.insert(security::FormOf(user.credential));
        of_mechanism.has_derived = of_mechanism.has_derived || table->size() > kDerivedSaltsCheckedMax ||
                                   user.credential.salt == DerivedForm(cluster, user.mechanism, user.name).salt;
        return true;
      });
      salts_ = std::move(found);
      surveyed_ = table;
    }
    salts = salts_[mechanism];
    if (!history_.is_zero()) key = history_.ToString();
  }
  // A new node's real salts are its own too. Only adapters without a history are left with the cluster id.
  if (key.empty()) key = first_decoy_key_.empty() || caught_up_.load() ? cluster.ToString() : first_decoy_key_;
  const auto sasl = static_cast<SaslMechanism>(mechanism);
  // Anybody can recognize a derived salt. So if a user has one, half of the unknown names get one too.
  if (salts.has_derived && security::MakeDecoy(key + ",lot", sasl, name, {}).salt.back() % 2 == 0)
    return DerivedForm(cluster, mechanism, name);
  return security::MakeDecoy(key, sasl, name, salts.forms);
}

void ScramUsers::SetHistory(const HistoryId& history) {
  const MutexLock lock(decoy_mutex_);
  history_ = history;
}

bool ScramUsers::BeginsPublishing(const MetadataImage& image) {
  return (stored_ != nullptr || image.state().scram().table()->size() > 0) && !std::exchange(is_publisher_, true);
}

void ScramUsers::OnMetadata(const MetadataImagePtr& image, const MetadataDelta& /*delta*/) {
  if (!HasFirstBatch(*image)) return;
  caught_up_.store(true);
  const metadata::Ref<metadata::ScramTable>& table = image->state().scram().table();
  if (directory_.empty() || table.get() == written_.get()) return;
  std::string bytes = UsersFileHeader(image->provenance().end);
  table->ForEach([&](const ScramUser& user) {
    AppendUser(user, &bytes);
    return true;
  });
  // If the write fails, the next call to OnMetadata tries again.
  const absl::Status status = ReplaceUsersFile(files_, directory_, std::move(bytes));
  if (status.ok()) written_ = table;
  if (!status.ok() && !is_failing_) {
    log_sink_->Write(LogLevel::kError, "node",
                     absl::StrCat("event=scram_users_not_stored cause=", QuotedText(ShownStatus(status))));
  }
  is_failing_ = !status.ok();
}

}  // namespace quorate::node

namespace quorate {

absl::Status FormatScramUsers(FileSystem* files, const std::string& path, const std::vector<ScramUser>& users) {
  if (files == nullptr) return NullArgument("the file system");
  const auto bad = [](absl::string_view why) { return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, why); };
  if (path.empty()) return bad("the directory's path is empty");
  if (users.size() > node::kFormattedUsersMax) {
    return bad(absl::StrCat("a cluster starts with at most ", node::kFormattedUsersMax, " SCRAM credentials"));
  }
  std::string bytes = node::UsersFileHeader(Offset(0));
  std::set<std::pair<std::string, ScramMechanism>> seen;
  for (const ScramUser& user : users) {
    const std::string who = absl::StrCat(ScramMechanismName(user.mechanism), " of the user ", QuotedText(user.name));
    const absl::Status checked = controller::CheckScramChange({user.name, user.mechanism, user.credential});
    if (!checked.ok()) return bad(absl::StrCat(who, ": ", checked.message()));
    if (!seen.emplace(user.name, user.mechanism).second) return bad(absl::StrCat(who, " is given twice"));
    node::AppendUser(user, &bytes);
  }
  const absl::StatusOr<std::optional<DirectoryIdentity>> identity = ReadDirectoryIdentity(files, path);
  if (!identity.ok()) return identity.status();
  if (identity->has_value()) return bad(absl::StrCat(path, " is already formatted; add users with quorate configs"));
  // FormatDirectory refuses a used directory that has lost its identity, so that directory must keep its users.
  const absl::StatusOr<bool> exists = files->IsDirectory(path);
  if (!exists.ok()) return exists.status();
  if (absl::Status unused = *exists ? storage::CheckNeverUsed(files, path) : absl::OkStatus(); !unused.ok())
    return unused;
  // If `users` is empty, remove any users file left by an interrupted `storage format`. FormatDirectory syncs the
  // directory and its parents later.
  if (users.empty()) return node::RemoveUsersFile(files, storage::JoinPath(path, node::kScramUsersName));
  if (absl::Status status = files->CreateDirectories(path); !status.ok()) return status;
  return node::ReplaceUsersFile(files, path, std::move(bytes));
}

}  // namespace quorate
