// File: service/member/own_log_store.h
//
// Keeps a member's directory and the application's own log store together (the option make_log_store).
//
// A member that keeps its identity and gets an empty log has silently lost what it acknowledged. So an empty file in
// the directory says where the log is: `own-log.new` from before the format until the store exists, and `own-log` after
// that.
#ifndef QUORATE_SERVICE_MEMBER_OWN_LOG_STORE_H_
#define QUORATE_SERVICE_MEMBER_OWN_LOG_STORE_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "quorate/quorum_recovery.h"

namespace quorate::service {

// Call it before the directory is formatted. It does nothing to a formatted one.
absl::Status AnnounceOwnLogStore(FileSystem* files, const std::string& path);

// Returns the application's store, or null without a factory. Fails if the directory was formatted for the other kind.
absl::StatusOr<std::unique_ptr<LogStore>> OpenOwnLogStore(FileSystem* files, const std::string& path,
                                                          const DirectoryIdentity& identity,
                                                          const OwnLogFactory& make_log_store);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_OWN_LOG_STORE_H_
