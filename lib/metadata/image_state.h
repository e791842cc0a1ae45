// File: metadata/image_state.h
//
// What is inside a MetadataImage: its sections (section.h). Copying an ImageState costs a few reference counts;
// changing the copy costs what is changed. So "the next image" is a copy, written.
//
// Thread contract: a value; const methods from any thread.
#ifndef QUORATE_METADATA_IMAGE_STATE_H_
#define QUORATE_METADATA_IMAGE_STATE_H_

#include <tuple>
#include <type_traits>
#include <variant>

#include "metadata/cluster_sections.h"
#include "metadata/configs_section.h"
#include "metadata/deleted_topics_section.h"
#include "metadata/digest.h"
#include "metadata/losses_section.h"
#include "metadata/placement_section.h"
#include "metadata/section.h"
#include "metadata/security_sections.h"
#include "metadata/terms_section.h"
#include "metadata/topics_section.h"
#include "metadata/worker_ids_section.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

template <Section... Ss>
struct SectionList {
  using Sections = std::tuple<Ss...>;
  using Changes = std::tuple<typename Ss::Changes...>;
  using Cursors = std::tuple<typename Ss::Cursor...>;
  // How many sections apply a type of record, and whether snapshots have it.
  template <typename R>
  static constexpr int kAppliedBy = (int{Ss::Applied::template kHas<R>} + ...);
  template <typename R>
  static constexpr bool kInSnapshots = (Ss::Written::template kHas<R> || ...);
};

// In the order in which snapshots have them: a reader must know the features first, and a topic before its configs.
// Sections apply a record in this order too, and the terms need a partition as it was before.
using ImageSections = SectionList<FeaturesSection, RecoverySection, BrokersSection, TermsSection, TopicsSection,
                                  ConfigsSection, ProducerIdsSection, AclsSection, QuotasSection, ScramSection,
                                  WorkerIdsSection, PlacementSection, DeletedTopicsSection, LossesSection>;

template <typename Variant>
inline constexpr bool kEachRecordHasASection = false;
template <typename... Rs>
inline constexpr bool kEachRecordHasASection<std::variant<Rs...>> = ((ImageSections::kAppliedBy<Rs> > 0 ||
                                                                      std::is_same_v<Rs, NoOpRecord>)&&...);
static_assert(kEachRecordHasASection<Record>, "A type of record is in no section's list");

struct ImageState {
  ImageSections::Sections sections;

  [[nodiscard]] const FeaturesSection& features() const { return std::get<FeaturesSection>(sections); }
  [[nodiscard]] const RecoverySection& recovery() const { return std::get<RecoverySection>(sections); }
  [[nodiscard]] const BrokersSection& brokers() const { return std::get<BrokersSection>(sections); }
  [[nodiscard]] const TermsSection& terms() const { return std::get<TermsSection>(sections); }
  [[nodiscard]] const TopicsSection& topics() const { return std::get<TopicsSection>(sections); }
  [[nodiscard]] const ConfigsSection& configs() const { return std::get<ConfigsSection>(sections); }
  [[nodiscard]] const ProducerIdsSection& producer_ids() const { return std::get<ProducerIdsSection>(sections); }
  [[nodiscard]] const WorkerIdsSection& worker_ids() const { return std::get<WorkerIdsSection>(sections); }
  [[nodiscard]] const AclsSection& acls() const { return std::get<AclsSection>(sections); }
  [[nodiscard]] const QuotasSection& quotas() const { return std::get<QuotasSection>(sections); }
  [[nodiscard]] const ScramSection& scram() const { return std::get<ScramSection>(sections); }

  [[nodiscard]] MetadataDigest Digest() const {
    MetadataDigest sum;
    std::apply([&sum](const auto&... section) { (AddTo(sum, section.digest()), ...); }, sections);
    return sum;
  }
};

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_IMAGE_STATE_H_
