// File: groups/member_ids.h
//
// Generates member ids in Kafka's form, "client-3b6f0c1e-…", so that operators recognise the client.
//
// Pure functions; any thread.
#ifndef QUORATE_GROUPS_MEMBER_IDS_H_
#define QUORATE_GROUPS_MEMBER_IDS_H_

#include <string>

#include "absl/strings/string_view.h"
#include "quorate/environment.h"

namespace quorate::groups {

std::string MakeMemberId(absl::string_view prefix, Random* random);

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_MEMBER_IDS_H_
