#include "service/by_key/all_partitions.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "service/client/call_errors.h"

namespace quorate::service {
namespace {

// The timeout has so many periods, so that stuck queries reach kOpenQueriesMax within half of it.
constexpr int kAgingPeriods = 2 * kOpenQueriesMax / kFreshQueriesMax;
constexpr absl::Duration kAgingPeriodMax = absl::Milliseconds(250);

// The first query goes to partition 0, and the router shows it the topic's routes. A topic that is created again may
// have other partitions, and so begins a new *round*, which ignores the answers of the last.
//
// After Begin, only the router's executor uses the object, and then the thread that closes the router.
class QueryOfAll final : public std::enable_shared_from_this<QueryOfAll> {
 public:
  QueryOfAll(KeyRouter& router, CallToAll call)
      : router_(router), call_(std::move(call)), deadline_(router.parts().clock->Now() + call_.timeout) {}

  void Begin() { Ask(next_++, call_.timeout); }

 private:
  void Ask(size_t partition, absl::Duration timeout) {
    ++open_;
    fresh_.insert(partition);
    KeyCall query{.topic = call_.topic, .is_query = true, .records = {call_.question}, .timeout = timeout};
    query.choose_partition = [self = shared_from_this(), partition](const KeyRoutes& routes) {
      self->OnRoutes(routes);
      return static_cast<int32_t>(partition % routes.replicas.size());
    };
    query.done = [self = shared_from_this(), partition, round = round_](absl::StatusOr<Proposed> result) {
      self->OnResult(round, partition, std::move(result));
    };
    router_.Call(std::move(query));
  }

  void OnRoutes(const KeyRoutes& routes) {
    if (!call_.done || (routes.topic_id == topic_id_ && routes.replicas.size() == answers_.size())) return;
    if (topic_id_.has_value()) {
      ++round_;
      next_ = ended_ = 0;
      fresh_.clear();
    } else {
      AgeLater();
    }
    topic_id_ = routes.topic_id;
    answers_.assign(routes.replicas.size(), absl::UnknownError(""));
    AskMore();
  }

  void OnResult(uint64_t round, size_t partition, absl::StatusOr<Proposed> result) {
    --open_;
    if (!topic_id_.has_value()) return CallBack(call_.done, result.status());
    if (round == round_) {
      fresh_.erase(partition);
      // The router's window is full, and the end of another query frees a place.
      if (is_asking_ && open_ > 0 && ReasonOf(result.status()) == Reason::kOverloaded) {
        is_refused_ = true;
        return;
      }
      ++ended_;
      answers_[partition] = AsReadAnswer(std::move(result));
    }
    AskMore();
  }

  // A refused query ends inside Ask, so this guards against recursion.
  void AskMore() {
    if (!call_.done || std::exchange(is_asking_, true)) return;
    const size_t open_max = std::clamp<size_t>(router_.parts().window / 2, 1, kOpenQueriesMax);
    for (; next_ < answers_.size() && fresh_.size() < kFreshQueriesMax && open_ < open_max; ++next_) {
      if (const absl::Duration left = deadline_ - router_.parts().clock->Now(); left > absl::ZeroDuration()) {
        Ask(next_, left);
        if (std::exchange(is_refused_, false)) break;
        continue;
      }
      ++ended_;
      answers_[next_] = MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                                  absl::StrCat(call_.topic, "-", next_, " wasn't asked within ",
                                               absl::FormatDuration(call_.timeout), ": the others took too long"));
    }
    is_asking_ = false;
    if (ended_ < answers_.size()) return;
    auto done = std::exchange(call_.done, nullptr);
    CallBack(done, std::move(answers_));
  }

  // The open queries keep this object alive.
  void AgeLater() {
    const absl::Duration period = std::clamp(call_.timeout / kAgingPeriods, absl::Milliseconds(1), kAgingPeriodMax);
    router_.RunAt(router_.parts().clock->Now() + period, [weak = weak_from_this()] {
      const std::shared_ptr<QueryOfAll> self = weak.lock();
      if (self == nullptr) return;
      self->fresh_.clear();
      self->AskMore();
      self->AgeLater();
    });
  }

  KeyRouter& router_;
  CallToAll call_;
  const Instant deadline_;
  std::optional<Uuid> topic_id_;
  std::vector<absl::StatusOr<ReadAnswer>> answers_;
  uint64_t round_ = 0;
  size_t next_ = 0;
  size_t ended_ = 0;
  size_t open_ = 0;         // of all rounds
  std::set<size_t> fresh_;  // the open queries that count toward kFreshQueriesMax
  bool is_asking_ = false;
  bool is_refused_ = false;
};

}  // namespace

void AskAllPartitions(KeyRouter& router, CallToAll call) {
  std::make_shared<QueryOfAll>(router, std::move(call))->Begin();
}

}  // namespace quorate::service
