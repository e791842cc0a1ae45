// File: base/voter_check.h
//
// Validates voters and advertised addresses. The same rules apply to an application's options, to command lines, to
// configuration files and to requests.
//
// A wrong address in a voter set can keep a quorum from ever electing a leader again (fault F-N15). Some wrong
// addresses look right on the machine where they were typed: "0.0.0.0" and "localhost" connect every caller to its own
// machine. These addresses work only as long as all voters run on one machine.
//
// The Find functions return a description of the problem (a "finding"), or an empty string if nothing is wrong. The
// caller turns a finding into an error message by putting the input's name in front: "voter 3 " + "has a negative id".
// Values from disk or from peers don't need these checks, because they were validated when they first entered the
// cluster. Those values are checked only against limits.h.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BASE_VOTER_CHECK_H_
#define QUORATE_BASE_VOTER_CHECK_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "quorate/types.h"

namespace quorate {

// Whether `host` is a wildcard address: "0.0.0.0" or "::", in any spelling. A server can bind to such an address, but a
// connection to it reaches the caller's own machine.
bool IsAnyAddress(absl::string_view host);
// Whether `host` is a wildcard address, or a loopback name or address. A connection to such a host reaches the caller's
// own machine.
bool IsOwnMachine(absl::string_view host);

// Checks an address that other nodes connect to. An example finding is "has an endpoint without a host".
std::string FindAddressFault(const Endpoint& endpoint);
// Checks one voter, including its endpoints. A voter without endpoints passes; the caller decides whether that is
// allowed.
std::string FindVoterFault(const Voter& voter);
// Checks a voter set: its size, duplicate ids, and each voter. Returns all findings.
std::vector<std::string> FindVoterFaults(absl::Span<const Voter> voters);
// Checks whether a voter set mixes local and remote addresses. A local address is a loopback or wildcard address. A
// voter on another machine can't reach a voter at a local address. The finding names one voter of each kind, as in "has
// voter 1 at localhost, …". Treat a finding only as a warning, because an address that looks remote may be another name
// of the same machine.
//
// `reader` is the node that uses the voter set. Its own address may be local, because a node doesn't connect to itself.
// Pass kNoNode to check the addresses of all voters.
std::string FindLocalAddress(absl::Span<const Voter> voters, NodeId reader = kNoNode);
// Like FindLocalAddress, but finds only wildcard addresses. Treat a finding of this function as an error.
std::string FindAnyAddress(absl::Span<const Voter> voters, NodeId reader = kNoNode);

// ---- Same address ---------------------------------------------------------------------------------------------------
//
// Whether two endpoints are the same address. All code that connects to a peer, or chooses one, uses this rule.
//
// Only the host and the port are compared, because the listener name isn't always known. An operator may write a voter
// as `1@host:9093`, while that node advertises `CONTROLLER://host:9093`. If these counted as two addresses, a peer
// would drop its connection and reconnect to the same place at every change of leader.

[[nodiscard]] inline bool SameAddress(const Endpoint& a, const Endpoint& b) {
  return a.port == b.port && a.host == b.host;
}

}  // namespace quorate

#endif  // QUORATE_BASE_VOTER_CHECK_H_
