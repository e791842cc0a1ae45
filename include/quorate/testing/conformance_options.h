// File: quorate/testing/conformance_options.h
//
// Later releases have added features to the interfaces of stores. An adapter without them is still
// correct, so the conformance suites report such a gap and pass. A new adapter should have them all:
//
//   for (const auto& test : LogStoreConformance({.require_all_features = true})) { … }
//
// A feature that an adapter offers, but gets wrong, always fails. These are the features, and what their lack costs:
// * Calls of PeerHandler::OnPeerMessagePart: a message that takes longer to arrive than the silence timeout deposes the
//   leader.
// * The owner() of each store, unless it is in memory: a node doesn't notice that it was given another node's store.
// * LogStore::repair, which no case covers: damage in the log stops the node.
// * LogStore::AdoptQuorumLevel, and FileSystem::IsOnlyName: quorate's own log behind a wrapper doesn't reuse its
//   segments, so heavy writes are slower.
#ifndef QUORATE_TESTING_CONFORMANCE_OPTIONS_H_
#define QUORATE_TESTING_CONFORMANCE_OPTIONS_H_

#include <functional>
#include <string>

#include "quorate/language.h"

namespace quorate::testing {

struct ConformanceOptions {
  // A case fails with the code kUnimplemented if the adapter lacks its feature.
  bool require_all_features = false;
  // Otherwise the case calls this with a sentence that names the feature. If it is empty, the sentence goes to stderr.
  std::function<void(const std::string&)> on_missing_feature = {};
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTING_CONFORMANCE_OPTIONS_H_
