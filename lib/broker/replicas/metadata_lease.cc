#include "broker/replicas/metadata_lease.h"

namespace quorate::broker {

MetadataImagePtr MetadataLease::ImageWithin(absl::Duration age) const {
  std::optional<Grant> grant;
  {
    const MutexLock lock(mutex_);
    grant = grant_;
  }
  if (!grant.has_value() || context_->clock->Now() - grant->since >= age ||
      absl::AbsDuration(context_->clock->WallNow() - grant->wall_since) >= age) {
    return nullptr;
  }
  MetadataImagePtr image = table_->ImageIfUnfenced();
  return image != nullptr && image->provenance().end >= grant->barrier ? image : nullptr;
}

void MetadataLease::WhenCurrent(Task task) {
  {
    const MutexLock lock(mutex_);
    if (stopped_) return;
    waiting_.push_back(std::move(task));
    if (waiting_.size() > 1) return;
  }
  context_->executor->Post([self = shared_from_this()] { self->Renew(); });
}

void MetadataLease::Stop() {
  std::vector<Task> dropped;
  const MutexLock lock(mutex_);
  stopped_ = true;
  grant_.reset();
  dropped.swap(waiting_);
}

void MetadataLease::Renew() {
  if (ImageWithin(kRenewInterval) != nullptr) return RunWaiting();
  const Grant grant{context_->clock->Now(), context_->clock->WallNow(), Offset(0)};
  if (table_->ImageIfUnfenced() == nullptr) return OnBarrier(grant, absl::UnavailableError("the broker is fenced"));
  if (barrier_ == nullptr) return OnBarrier(grant, Offset(0));
  barrier_([weak = weak_from_this(), grant](absl::StatusOr<Offset> barrier) {
    const std::shared_ptr<MetadataLease> self = weak.lock();
    if (self == nullptr) return;
    self->context_->executor->Post([self, grant, barrier = std::move(barrier)] { self->OnBarrier(grant, barrier); });
  });
}

void MetadataLease::OnBarrier(Grant grant, const absl::StatusOr<Offset>& barrier) {
  {
    const MutexLock lock(mutex_);
    if (stopped_) return;
    if (barrier.ok()) {
      grant.barrier = *barrier;
      grant_ = grant;
    }
  }
  if (barrier.ok() && CurrentImage() != nullptr) return RunWaiting();
  // This broker can't yet prove that its metadata are current, so it retries later.
  //
  // If `barrier` is ok, it holds the committed offset of the metadata log, as reported by the quorum. The broker then
  // usually just needs time to apply the log up to that offset. Renew can reuse the offset for kRenewInterval without
  // asking the quorum again, so the retry comes after half of that interval.
  const absl::Duration backoff = barrier.ok() ? kRenewInterval / 2 : kRenewInterval;
  context_->executor->PostAt(context_->clock->Now() + backoff, [weak = weak_from_this()] {
    if (const std::shared_ptr<MetadataLease> self = weak.lock()) self->Renew();
  });
}

void MetadataLease::RunWaiting() {
  std::vector<Task> tasks;
  {
    const MutexLock lock(mutex_);
    tasks.swap(waiting_);
  }
  for (Task& task : tasks) std::move(task)();
}

}  // namespace quorate::broker
