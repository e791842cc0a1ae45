#include "broker/broker_context.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/backoff.h"

namespace quorate::broker {

absl::Duration BrokerContext::BackoffAfter(int tries) const {
  constexpr absl::Duration kMin = absl::Milliseconds(2);
  return ExponentialBackoff(kMin, std::max(options.fetch_backoff, kMin), std::min(tries, 16));
}

void BrokerContext::OnBroken(absl::string_view where, absl::Status broken) {
  log_sink->Write(LogLevel::kError, "broker",
                  absl::StrCat("event=invariant_broken where=\"", where, "\" cause=\"", broken.message(), "\""));
  if (on_broken) on_broken(std::move(broken));
}

}  // namespace quorate::broker
