#include "quorum/state/apply/read_watch.h"

#include <utility>

namespace quorate::quorum {

void ReadWatch::Begin(Executor* apply) {
  ++open_;
  if (!is_watching_.exchange(true)) LookLater(apply);
}

void ReadWatch::LookLater(Executor* apply) {
  constexpr absl::Duration kPeriod = absl::Milliseconds(100);
  context_.timer->PostAt(context_.Now() + kPeriod,
                         [this, apply] { context_.strand.Run([this, apply] { Look(apply); }); });
}

void ReadWatch::Look(Executor* apply) {
  if (context_.stopped) return;
  if (marker_ == Marker::kQueued) {
    marker_ = Marker::kLate;
    return feed_.SetReadsLag(true);
  }
  if (open_ == 0) {
    feed_.SetReadsLag(false);
    is_watching_ = false;
    // A read that began just now has left the next look to this one.
    if (open_ == 0 || is_watching_.exchange(true)) return;
  }
  marker_ = Marker::kQueued;
  apply->Post([this, apply] {
    context_.strand.Run([this, apply] {
      feed_.SetReadsLag(false);
      if (std::exchange(marker_, Marker::kNone) != Marker::kLate) return;
      feed_.Progressed();
      Look(apply);
    });
  });
  LookLater(apply);
}

}  // namespace quorate::quorum
