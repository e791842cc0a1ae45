#include "broker/shares/window.h"

#include <algorithm>
#include <iterator>

#include "base/invariant.h"

namespace quorate::shares {
namespace {

using enum RecordState;

constexpr size_t kRunBytes = 96;  // with its node in the map

bool IsValid(absl::Span<const wire::AcknowledgementBatch> batches, bool is_renewal) {
  const auto last_type = static_cast<int8_t>(is_renewal ? Acknowledgement::kRenew : Acknowledgement::kReject);
  int64_t previous = -1;
  for (const wire::AcknowledgementBatch& batch : batches) {
    if (batch.first_offset <= previous || batch.last_offset < batch.first_offset) return false;
    const std::vector<int8_t>& types = batch.acknowledge_types;
    if (types.size() != 1 && std::ssize(types) - 1 != batch.last_offset - batch.first_offset) return false;
    if (std::ranges::any_of(types, [&](int8_t type) { return type < 0 || type > last_type; })) return false;
    previous = batch.last_offset;
  }
  return true;
}

bool Renews(const wire::AcknowledgementBatch& batch) {
  return std::ranges::count(batch.acknowledge_types, static_cast<int8_t>(Acknowledgement::kRenew)) > 0;
}

// A record that crashes its consumer takes the others of its response with it. So records that have failed often are
// delivered in ever smaller parts of their batch, and alone at the last attempt (as in Kafka). Returns the size of such
// a part, or nullopt for records that aren't suspected yet.
std::optional<int64_t> SuspectsMax(int16_t deliveries, int32_t limit, int64_t batch_records) {
  const int32_t suspected_from = std::max(2, (limit + 1) / 2);
  if (deliveries < suspected_from) return std::nullopt;
  if (deliveries + 1 >= limit) return 1;
  return std::max<int64_t>(batch_records >> (deliveries - suspected_from + 1), 1);
}

}  // namespace

struct Window::Reservation {
  Holder holder = 0;
  Demand demand;
  int64_t next = 0;  // the offsets before it have been considered
  int64_t records = 0;
  std::vector<wire::AcquiredRecords> ranges = {};
};

Window::Window(const wire::ShareState& stored, int64_t valid_end)
    : start_(std::min(stored.start_offset, valid_end)), end_(start_), available_from_(start_) {
  for (const wire::ShareStateBatch& batch : stored.batches) {
    if (batch.first_offset >= valid_end) break;
    if (batch.first_offset > end_) Append(batch.first_offset - 1, kAvailable, 0);
    const auto state = RecordState{batch.delivery_state};
    const int64_t last = std::min(batch.last_offset, valid_end - 1);
    IsFinished(state) ? Append(last, state, 0) : Append(last, kAvailable, batch.delivery_count);
  }
}

// ---- Runs ----

Window::Runs::iterator Window::SplitAt(int64_t offset) {
  if (offset >= end_) return runs_.end();
  const auto at = std::prev(runs_.upper_bound(offset));
  if (at->first == offset) return at;
  const auto rest = runs_.emplace_hint(std::next(at), offset, at->second);
  at->second.last = offset - 1;
  return rest;
}

void Window::Count(const Runs::value_type& run, int64_t sign) {
  const int64_t size = sign * (run.second.last - run.first + 1);
  if (run.second.state == kAvailable) {
    available_ += size;
    if (sign > 0) available_from_ = std::min(available_from_, run.first);
  } else if (!IsFinished(run.second.state)) {
    locked_ += size;
  }
}

// Joins equal runs in and beside these offsets, and moves the window's start past the finished ones.
void Window::Merge(int64_t first, int64_t last) {
  auto at = std::prev(runs_.upper_bound(std::max(first - 1, start_)));
  for (auto next = std::next(at); next != runs_.end() && next->first <= last + 1; next = std::next(at)) {
    Run& run = at->second;
    const Run& other = next->second;
    // Nothing depends on how a record has finished. If the runs stayed apart, each write behind a slow record would
    // repeat all rejects and transaction markers since.
    const bool is_alike = run.state == other.state || (IsFinished(run.state) && IsFinished(other.state));
    if (is_alike && run.deliveries == other.deliveries && run.holder == other.holder && run.expiry == other.expiry) {
      if (run.state != other.state) run.state = kArchived;
      run.last = other.last;
      runs_.erase(next);
    } else {
      at = next;
    }
  }
  for (; !runs_.empty() && IsFinished(runs_.begin()->second.state); runs_.erase(runs_.begin()))
    start_ = runs_.begin()->second.last + 1;
}

template <typename F>
void Window::Change(int64_t first, int64_t last, F change) {
  first = std::max(first, start_);
  last = std::min(last, end_ - 1);
  if (first > last) return;
  const auto end = SplitAt(last + 1);
  for (auto at = SplitAt(first); at != end; ++at) {
    Count(*at, -1);
    change(at->second, at->second.last - at->first + 1);
    Count(*at, 1);
  }
  Merge(first, last);
}

void Window::Append(int64_t last, RecordState state, int16_t deliveries) {
  const int64_t first = std::exchange(end_, last + 1);
  Count(*runs_.emplace_hint(runs_.end(), first, Run{last, state, deliveries}), 1);
  Merge(first, last);
}

void Window::Archive(int64_t first, int64_t last) {
  Change(first, last, [this](Run& run, int64_t /*size*/) {
    if (run.state == kAvailable) Finish(&run, kArchived);
  });
  if (last < end_ || first > end_) return;
  Append(last, kArchived, 0);
  ++version_;
}

void Window::Finish(Run* run, RecordState state) {
  *run = {run->last, state};
  ++version_;
}

// Ends a delivery that has failed.
void Window::Return(Run* run, int64_t size) {
  if (run->deliveries >= settings_.delivery_count_limit) {
    tally_.exhausted += static_cast<uint64_t>(size);
    tally_.exhausted_offsets.push_back({run->last - size + 1, run->last});
    return Finish(run, kArchived);
  }
  *run = {run->last, kAvailable, run->deliveries};
  ++version_;
}

// ---- Deliveries ----

std::optional<int64_t> Window::NextOffset() {
  if (available_ == 0) return HasRoom() ? std::optional(end_) : std::nullopt;
  const auto first = std::find_if(std::prev(runs_.upper_bound(std::max(available_from_, start_))), runs_.end(),
                                  [](const auto& run) { return run.second.state == kAvailable; });
  if (!QUORATE_INVARIANT(first != runs_.end(), "available=", available_, " start=", start_)) return std::nullopt;
  return available_from_ = first->first;
}

std::vector<wire::AcquiredRecords> Window::Reserve(Holder holder, int64_t from, absl::Span<const Extent> extents,
                                                   const Demand& demand) {
  Reservation reservation{holder, demand, from};
  for (const Extent& extent : extents) {
    if (extent.last < reservation.next) continue;
    const int64_t empty_end = extent.is_deliverable ? std::max(extent.first, reservation.next) : extent.last + 1;
    Archive(std::exchange(reservation.next, empty_end), empty_end - 1);
    if (extent.is_deliverable && !ReserveIn(extent, &reservation)) break;
  }
  return std::move(reservation.ranges);
}

bool Window::ReserveIn(const Extent& extent, Reservation* reservation) {
  const Demand& demand = reservation->demand;
  if (reservation->records >= demand.records) return false;
  if (extent.last >= end_ && HasRoom()) {
    const int64_t size_max = demand.is_exact ? locks_max() : kWindowMax;
    Append(std::min(extent.last, start_ + size_max - 1), kAvailable, 0);
  }
  std::vector<wire::AcquiredRecords>& ranges = reservation->ranges;
  int64_t& next = reservation->next;
  while ((next = std::max(next, start_)) <= std::min(extent.last, end_ - 1)) {
    const Run run = std::prev(runs_.upper_bound(next))->second;
    const int64_t first = std::exchange(next, std::min(run.last, extent.last) + 1);
    if (run.state != kAvailable) continue;
    const std::optional<int64_t> suspects =
        SuspectsMax(run.deliveries, settings_.delivery_count_limit, extent.last - extent.first + 1);
    if (suspects.has_value() && reservation->records > 0) return false;
    int64_t count = std::min(next - first, suspects.value_or(INT64_MAX));
    if (demand.is_exact) count = std::min(count, demand.records - reservation->records);
    next = first + count;
    Change(first, next - 1, [&](Run& taken, int64_t /*size*/) {
      taken = {taken.last, kReserved, taken.deliveries, reservation->holder};
    });
    const auto delivery = static_cast<int16_t>(run.deliveries + 1);
    const bool continues = !ranges.empty() && ranges.back().last_offset + 1 == first &&
                           ranges.back().delivery_count == delivery &&
                           (demand.is_exact || first - ranges.back().first_offset < demand.batch_size);
    if (!continues) ranges.push_back({first, first, delivery});
    ranges.back().last_offset = next - 1;
    reservation->records += count;
    if (suspects.has_value() || (demand.is_exact && reservation->records == demand.records)) return false;
  }
  return next > extent.last;
}

void Window::Deliver(absl::Span<const wire::AcquiredRecords> reserved, Instant now) {
  const Instant expiry = now + settings_.lock_duration;
  for (const wire::AcquiredRecords& range : reserved) {
    Change(range.first_offset, range.last_offset, [&](Run& run, int64_t size) {
      QUORATE_INVARIANT(run.state == kReserved, "last=", run.last);
      run = {run.last, kAcquired, range.delivery_count, run.holder, expiry};
      tally_.delivered += static_cast<uint64_t>(size);
    });
    next_expiry_ = std::min(next_expiry_, expiry);
  }
}

void Window::Cancel(absl::Span<const wire::AcquiredRecords> reserved) {
  for (const wire::AcquiredRecords& range : reserved) {
    Change(range.first_offset, range.last_offset, [](Run& run, int64_t /*size*/) {
      QUORATE_INVARIANT(run.state == kReserved, "last=", run.last);
      run = {run.last, kAvailable, run.deliveries};
    });
  }
}

// ---- Acknowledgements ----

// The errors and their texts are Kafka's.
Refusal Window::CheckHeld(Holder holder, const wire::AcknowledgementBatch& batch) const {
  if (batch.last_offset < start_) return {};
  if (runs_.empty())
    return {wire::kInvalidRecordState, "Batch record not found. The request batch offsets are not found in the cache."};
  if (batch.first_offset >= end_)
    return {wire::kInvalidRequest, "Batch record not found. The first offset in request is past acquired records."};
  if (batch.last_offset >= end_)
    return {wire::kInvalidRequest, "Batch record not found. The last offset in request is past acquired records."};
  auto at = std::prev(runs_.upper_bound(std::max(batch.first_offset, start_)));
  for (; at != runs_.end() && at->first <= batch.last_offset; ++at) {
    if (at->second.state != kAcquired)
      return {wire::kInvalidRecordState, "The offset cannot be acknowledged. The offset is not acquired."};
    if (at->second.holder != holder) return {wire::kInvalidRecordState, "Member is not the owner of offset"};
  }
  return {};
}

Refusal Window::Acknowledge(Holder holder, absl::Span<const wire::AcknowledgementBatch> batches, bool is_renewal,
                            Instant now) {
  if (!IsValid(batches, is_renewal)) return {wire::kInvalidRequest};
  if (!settings_.may_renew && std::ranges::any_of(batches, Renews))
    return {wire::kInvalidRecordState, "Renewing acquisition locks is not enabled for the group."};
  ExpireLocks(now);
  for (const wire::AcknowledgementBatch& batch : batches) {
    if (const Refusal refusal = CheckHeld(holder, batch); refusal.error != wire::kNone) return refusal;
  }
  for (const wire::AcknowledgementBatch& batch : batches) {
    const std::vector<int8_t>& types = batch.acknowledge_types;
    for (auto from = types.begin(); from != types.end();) {
      const auto to = std::find_if(from, types.end(), [&](int8_t type) { return type != *from; });
      const int64_t last = to == types.end() ? batch.last_offset : batch.first_offset + (to - types.begin()) - 1;
      Apply(batch.first_offset + (from - types.begin()), last, Acknowledgement{*from}, now);
      from = to;
    }
  }
  return {};
}

void Window::Apply(int64_t first, int64_t last, Acknowledgement type, Instant now) {
  Change(first, last, [&](Run& run, int64_t size) {
    const auto records = static_cast<uint64_t>(size);
    switch (type) {
      case Acknowledgement::kAccept:
        tally_.accepted += records;
        return Finish(&run, kAccepted);
      case Acknowledgement::kReject:
        tally_.rejected += records;
        return Finish(&run, kArchived);
      case Acknowledgement::kGap:
        return Finish(&run, kArchived);
      case Acknowledgement::kRelease:
        tally_.released += records;
        return Return(&run, size);
      case Acknowledgement::kRenew:
        run.expiry = now + settings_.lock_duration;
        next_expiry_ = std::min(next_expiry_, run.expiry);
    }
  });
}

void Window::ReleaseAll(Holder holder) {
  if (!has_locks()) return;
  Change(start_, end_ - 1, [&](Run& run, int64_t size) {
    if (run.state != kAcquired || run.holder != holder) return;
    tally_.released += static_cast<uint64_t>(size);
    Return(&run, size);
  });
}

void Window::ExpireLocks(Instant now) {
  if (now < next_expiry_) return;
  next_expiry_ = Instant::Infinite();
  Change(start_, end_ - 1, [&](Run& run, int64_t size) {
    if (run.state != kAcquired) return;
    if (run.expiry > now) {
      next_expiry_ = std::min(next_expiry_, run.expiry);
      return;
    }
    tally_.expired += static_cast<uint64_t>(size);
    Return(&run, size);
  });
}

void Window::SkipTo(int64_t log_start) {
  Change(start_, log_start - 1, [this](Run& run, int64_t /*size*/) {
    if (!IsFinished(run.state)) Finish(&run, kArchived);
  });
  if (log_start > end_) Archive(end_, log_start - 1);
}

// ---- State ----

void Window::Save(wire::ShareState* state) const {
  state->start_offset = start_;
  std::vector<wire::ShareStateBatch>& batches = state->batches;
  batches.clear();
  for (const auto& [first, run] : runs_) {
    const auto stored = static_cast<int8_t>(IsFinished(run.state) ? run.state : kAvailable);
    const auto failures = static_cast<int16_t>(run.deliveries - (run.state == kAcquired ? 1 : 0));
    if (!IsFinished(run.state) && failures == 0) continue;
    const bool continues = !batches.empty() && batches.back().last_offset + 1 == first &&
                           batches.back().delivery_state == stored && batches.back().delivery_count == failures;
    if (!continues) batches.push_back({first, first, stored, failures});
    batches.back().last_offset = run.last;
  }
}

size_t Window::bytes() const { return sizeof(Window) + runs_.size() * kRunBytes; }

}  // namespace quorate::shares
