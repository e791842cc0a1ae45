// File: quorate/write_options.h
//
// The options and results of Write and WriteAll, which apply records exactly once. Members, groups, ClusterMember and
// ProposalClient share them.
//
//   member->Write("delete old rows", {.timeout = absl::Seconds(30), .frees_space = true});
#ifndef QUORATE_WRITE_OPTIONS_H_
#define QUORATE_WRITE_OPTIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/client_session.h"
#include "quorate/language.h"
#include "quorate/types.h"

namespace quorate {

struct WriteOptions {
  absl::Duration timeout = absl::Seconds(5);  // over all attempts; positive and finite
  // The record makes the state smaller, so it may use QuorumOptions::disk_reserve_bytes.
  bool frees_space = false;
  // Above 0: the write fails with kUnsupportedVersion unless the programs of all voters can read records of that
  // version (quorate/host_version.h).
  int32_t host_version = 0;

  // Only a member or a group takes the next two. Calls by key and a ProposalClient refuse them with kInvalidArgument.
  //
  // The write fails with kEpochMismatch unless this very member leads that epoch. It is never passed on to another
  // leader. Once it is appended, it may still end as unknown and commit.
  std::optional<Epoch> expected_epoch = {};
  // For a client that repeats its command at any member (quorate/client_session.h). The record applies once, however
  // often it is written with this id, and each write gets the first one's result. The session comes from
  // QuorumMember::OpenSession; once it has expired, the write fails with kSessionExpired. Another record under a used
  // id fails with kInvalidArgument. An error's "not applied" covers only this call, not earlier ones with the same id.
  // A sequence below an earlier `settled_below` fails with kRefused and an unknown outcome. kInvalidArgument can answer
  // the repetition of a record that was applied, because the leader checks `validate` and the options before it looks
  // for an earlier attempt.
  std::optional<ProposalId> id = {};
};

// Gets what Apply left as the record's result. After an error, OutcomeOf says whether the record may still take effect.
using WriteDone = absl::AnyInvocable<void(absl::StatusOr<std::string>) &&>;

// WriteAll puts its records into the log in their order, with nothing between them, and all or none. Apply may still
// refuse some, so each record has its own result or refusal. The limits of one record hold for their sum.
using WriteResults = std::vector<absl::StatusOr<std::string>>;
using WriteAllDone = absl::AnyInvocable<void(absl::StatusOr<WriteResults>) &&>;

}  // namespace quorate

#endif  // QUORATE_WRITE_OPTIONS_H_
