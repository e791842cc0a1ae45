// File: base/voter_check.h
//
// What a voter, and an address that others are told, have to look like: the one rule for all that take them, be it from
// a host's options, a command line, a configuration file or a request.
//
// A wrong address in a voter set can keep a quorum from ever electing again (fault F-N15). Some wrong ones look right
// on the machine where they were typed: "0.0.0.0" and "localhost" lead whoever uses them to himself. They are good as
// long as all voters run on one machine.
//
// Findings are the rest of a sentence, to be put behind the name of what was given ("voter 3 " + …); empty: nothing is
// wrong. What was stored or comes from a peer is only measured against limits.h: it was accepted once, and may stay.
//
// Pure functions; any thread.
#ifndef QUORATE_BASE_VOTER_CHECK_H_
#define QUORATE_BASE_VOTER_CHECK_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "quorate/types.h"

namespace quorate {

// "0.0.0.0" and "::", however they are spelled: good for binding, and leads who calls it to his own machine.
bool IsAnyAddress(absl::string_view host);
// Leads whoever calls it to his own machine: an any-address, or a name or address of the loopback interface.
bool IsOwnMachine(absl::string_view host);

// An address that others connect to: "has no host", "has the port 0, to which nobody can connect" …
std::string FindAddressFault(const Endpoint& endpoint);
// A voter by itself, its endpoints included. Whether it needs any is for others to say.
std::string FindVoterFault(const Voter& voter);
// A voter set by itself: its size, ids that are there twice, and each voter. All that is wrong.
std::vector<std::string> FindVoterFaults(absl::Span<const Voter> voters);
// A voter that `reader` (kNoNode: any of them) may not reach, because its address is only good on its own machine while
// another voter's is not: "has voter 1 at localhost, …". The reader's own entry doesn't count. This is a reason to
// warn: the other address may be a name of the same machine.
std::string FindLocalAddress(absl::Span<const Voter> voters, NodeId reader = kNoNode);
// The same for any-addresses alone, which are a reason to refuse.
std::string FindAnyAddress(absl::Span<const Voter> voters, NodeId reader = kNoNode);

}  // namespace quorate

#endif  // QUORATE_BASE_VOTER_CHECK_H_
