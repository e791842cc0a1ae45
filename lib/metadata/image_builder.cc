#include "metadata/image_builder.h"

#include <memory>
#include <optional>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>

namespace quorate::metadata {
ImageBuilder::ImageBuilder(MetadataImagePtr base, Delta delta)
    : base_(std::move(base)), keeps_delta_(delta == Delta::kKept), state_(base_->state()) {}

absl::Status ImageBuilder::Replay(const Record& record) {
  ++work_;
  if (const auto* removed = std::get_if<RemoveTopicRecord>(&record)) {
    const std::optional<Slot> topic = state_.topics().FindTopicSlot(removed->id);
    if (topic) work_ += static_cast<size_t>(state_.topics().topics[*topic].partition_count) / kRemovalsPerRecord;
  }
  if (const auto* grown = std::get_if<NewTermsRecord>(&record)) {
    const std::optional<Slot> topic = state_.topics().FindTopicSlot(grown->topic);
    if (topic) work_ += static_cast<size_t>(state_.topics().topics[*topic].partition_count);
  }
  return std::visit([this](const auto& r) { return Apply(r); }, record);
}

// Each section that the record concerns applies it, up to the first error.
template <typename R>
absl::Status ImageBuilder::Apply(const R& record) {
  absl::Status status;
  const auto apply = [&](auto& section) {
    using Section = std::remove_reference_t<decltype(section)>;
    if constexpr (Section::Applied::template kHas<R>) {
      auto* changes = keeps_delta_ ? &std::get<typename Section::Changes>(changes_) : nullptr;
      if (status.ok()) status = section.Apply(record, state_, changes);
    }
  };
  std::apply([&apply](auto&... section) { (apply(section), ...); }, state_.sections);
  return status;
}

BuiltImage ImageBuilder::Build(MetadataProvenance provenance) && {
  MetadataDelta delta;
  delta.base = base_;
  delta.everything = !keeps_delta_;
  std::apply([&](auto&... changes) { (changes.Describe(state_, &delta), ...); }, changes_);
  auto image = std::make_shared<const MetadataImage>(std::make_unique<const ImageState>(std::move(state_)), provenance);
  return {std::move(image), std::move(delta)};
}

}  // namespace quorate::metadata
