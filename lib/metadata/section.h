// File: metadata/section.h
//
// A metadata image (an immutable view of the metadata at one offset) consists of sections: features, brokers, topics,
// configs, producer ids, ACLs, quotas and SCRAM credentials. A section keeps all the logic for its records in one
// place:
//
//   apply     `Applied` lists the record types that the section handles. Each type has an overload of Apply.
//   snapshot  `Written` lists the record types that the section writes to snapshots. A Cursor returns these records.
//   digest    digest() returns a checksum of the section: the sum of the hashes of its entries.
//   delta     Apply notes each change in a `Changes` object. Changes::Describe copies the changes into a MetadataDelta,
//             which lists the differences between two images.
//
// Every record type must be in the `Applied` list of at least one section. Otherwise image_state.h, which lists the
// sections, fails to compile.
//
// A section may read the other sections of its image, but changes only itself. A record may concern several sections:
// both the topics section and the configs section apply a topic's deletion.
//
// Thread contract: any thread may call a section's const methods. Only one thread at a time may use a `Changes` object
// or a Cursor.
#ifndef QUORATE_METADATA_SECTION_H_
#define QUORATE_METADATA_SECTION_H_

#include <concepts>
#include <optional>
#include <type_traits>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "metadata/records.h"
#include "quorate/metadata.h"
#include "quorate/status.h"

namespace quorate::metadata {

// A list of record types.
template <typename... Rs>
struct RecordTypes {
  template <typename R>
  static constexpr bool kHas = (std::is_same_v<R, Rs> || ...);
};

template <typename S, typename R>
concept Applies = requires(S& section, const R& record, const ImageState& image, typename S::Changes* changes) {
  { section.Apply(record, image, changes) } -> std::same_as<absl::Status>;
};

template <typename S, typename List>
inline constexpr bool kAppliesAll = false;
template <typename S, typename... Rs>
inline constexpr bool kAppliesAll<S, RecordTypes<Rs...>> = (Applies<S, Rs> && ...);

// The interface of a section. Apply's `changes` argument is null when the caller needs no delta. If Apply fails, it
// leaves the section unchanged.
template <typename S>
concept Section = kAppliesAll<S, typename S::Applied> &&
    requires(const S& section, const ImageState& image, typename S::Cursor& cursor, typename S::Changes& changes,
             MetadataDelta* delta) {
  typename S::Written;
  { section.digest() } -> std::convertible_to<MetadataDigest>;
  { cursor.Next(image) } -> std::same_as<std::optional<Record>>;
  { changes.Describe(image, delta) } -> std::same_as<void>;
};

// Returns the error for a record that contradicts the current state, such as the deletion of an unknown topic.
inline absl::Status Contradiction(absl::string_view what) {
  return MakeError(Reason::kCorruption, Outcome::kUnknown,
                   absl::StrCat("The metadata log contradicts itself: ", what, "."));
}

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_SECTION_H_
