// File: quorate/scram.h
//
// The users that log in with SCRAM (RFC 5802, KIP-554). The cluster metadata never stores a password. It stores only
// keys that are derived from the password. AdminClient manages the users of a running cluster. FormatScramUsers creates
// the first users of a new cluster.
//
//   auto admin = quorate::ParseScramUser("SCRAM-SHA-512=[name=admin,password=secret]", quorate::SystemRandom());
//   absl::Status stored = quorate::FormatScramUsers(files, options.metadata_dir(), {*admin});
//
// A user can log in on every listener that enables its mechanism. Deleting a credential closes its connections, except
// those of the nodes' own user, so that you can add that user again. A new password closes nothing, except on a node
// that learns it from a snapshot, which can't tell it from a deletion.
//
// A connection has one login attempt. Unknown users and wrong passwords get the same refusal, and an unknown user gets
// a made-up salt that looks like a real one. That salt derives from the quorum's history id, which the nodes log, and
// which a recovery changes. A node has no history id on your own adapters, or while it repairs its log at a start. It
// then derives the salt from the cluster id, so choose a random cluster id.
//
// Calls may come from any thread.
#ifndef QUORATE_SCRAM_H_
#define QUORATE_SCRAM_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/language.h"

namespace quorate {

class FileSystem;
class Random;

// The numbers are Kafka's.
enum class ScramMechanism : int8_t { kSha256 = 1, kSha512 = 2 };

inline constexpr int32_t kScramIterationsMin = 4096;
inline constexpr int32_t kScramIterationsMax = 16384;

constexpr bool IsKnown(ScramMechanism mechanism) {
  return mechanism == ScramMechanism::kSha256 || mechanism == ScramMechanism::kSha512;
}
constexpr absl::string_view ScramMechanismName(ScramMechanism mechanism) {
  if (!IsKnown(mechanism)) return "UNKNOWN";
  return mechanism == ScramMechanism::kSha256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
}
// Returns the size of the mechanism's hash. The keys and the salted password have the same size.
constexpr size_t ScramKeyBytes(ScramMechanism mechanism) { return mechanism == ScramMechanism::kSha256 ? 32 : 64; }

// Keep a credential secret. An attacker who has it can test password guesses offline, and can pose as the server. The
// strings hold raw bytes.
struct ScramCredential {
  std::string salt = {};
  std::string stored_key = {};
  std::string server_key = {};
  int32_t iterations = kScramIterationsMin;
  friend bool operator==(const ScramCredential&, const ScramCredential&) = default;
};

struct ScramUser {
  std::string name = {};
  ScramMechanism mechanism = ScramMechanism::kSha256;
  ScramCredential credential = {};
  friend bool operator==(const ScramUser&, const ScramUser&) = default;
};

// Derives the credential from a UTF-8 password and a new salt.
absl::StatusOr<ScramUser> MakeScramUser(std::string name, ScramMechanism mechanism, absl::string_view password,
                                        Random* random, int32_t iterations = kScramIterationsMin);
// Like MakeScramUser, but parses a value of `storage format --add-scram`. An error never quotes the password.
absl::StatusOr<ScramUser> ParseScramUser(absl::string_view text, Random* random);

// Stores a new cluster's first users in a node's metadata directory, and creates the directory if it is missing. Call
// this function before FormatDirectory. The first active controller copies the users from its directory into the
// metadata log. Any controller may become active first, so give all controllers the same users. Until a node has caught
// up with the log, it checks logins against the users in its directory. The call blocks.
absl::Status FormatScramUsers(FileSystem* files, const std::string& path, const std::vector<ScramUser>& users);

}  // namespace quorate

#endif  // QUORATE_SCRAM_H_
