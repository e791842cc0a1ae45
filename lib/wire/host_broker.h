// File: wire/host_broker.h
//
// An in-process consumer names the registration of the broker that it runs in, so that its group's coordinator can drop
// it with that broker (broker/groups/hosted_members.h). The name travels in JoinGroup's Reason. Coordinators of release
// 1.0 ignore that field, and unlike the client id, no setting of a Kafka client fills it.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_WIRE_HOST_BROKER_H_
#define QUORATE_WIRE_HOST_BROKER_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "quorate/metadata.h"

namespace quorate::wire {

struct HostBroker {
  static constexpr absl::string_view kPrefix = "in-process-";

  // "in-process-3-57" for broker 3 in broker epoch 57.
  [[nodiscard]] std::string ToString() const { return absl::StrCat(kPrefix, id.value(), "-", epoch.value()); }

  static std::optional<HostBroker> Parse(absl::string_view text) {
    if (!absl::ConsumePrefix(&text, kPrefix)) return std::nullopt;
    const size_t dash = text.find('-');
    int32_t broker = 0;
    int64_t number = 0;
    if (dash == absl::string_view::npos || !absl::SimpleAtoi(text.substr(0, dash), &broker) ||
        !absl::SimpleAtoi(text.substr(dash + 1), &number)) {
      return std::nullopt;
    }
    return HostBroker{NodeId(broker), BrokerEpoch(number)};
  }

  NodeId id = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_HOST_BROKER_H_
