// File: multiraft/log/group_stores.h
//
// One group's view of the shared log: its LogStore and its ElectionStateStore. They keep the contract of
// quorate/storage.h, so Raft's argument holds for a group as for any quorum.
#ifndef QUORATE_MULTIRAFT_LOG_GROUP_STORES_H_
#define QUORATE_MULTIRAFT_LOG_GROUP_STORES_H_

#include <memory>
#include <string>

#include "multiraft/log/shared_log.h"
#include "quorate/environment.h"
#include "quorate/storage.h"

namespace quorate::multiraft {

// The pointers outlive the stores.
struct GroupStoreParts {
  SharedLog* log = nullptr;
  StoredGroup* group = nullptr;
  StoreOwner owner = {};
  ExecutorFactory* executors = nullptr;
  std::string place = {};
  bool accepts_loss = false;  // LogSurvey::loss_accepted
};

// Call them while holding a SharedLog::Change. Each store counts itself in StoredGroup::stores.
std::unique_ptr<LogStore> NewGroupLog(const GroupStoreParts& parts);
std::unique_ptr<ElectionStateStore> NewGroupVotes(const GroupStoreParts& parts);

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LOG_GROUP_STORES_H_
