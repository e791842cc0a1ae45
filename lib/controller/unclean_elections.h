// File: controller/unclean_elections.h
//
// Whether a partition may get a leader from outside its ISR when no member can lead (unclean.leader.election.enable).
// The topic's setting applies, else the default for all brokers, else the controller's own file.
//
// Called for one partition after another. Those of a topic are usually consecutive, so its setting is looked up once.
// Lives for one decision; not thread-safe.
#ifndef QUORATE_CONTROLLER_UNCLEAN_ELECTIONS_H_
#define QUORATE_CONTROLLER_UNCLEAN_ELECTIONS_H_

#include "absl/strings/string_view.h"
#include "controller/config.h"
#include "controller/election.h"
#include "quorate/metadata.h"

namespace quorate::controller {

inline constexpr absl::string_view kUncleanElectionKey = "unclean.leader.election.enable";

class UncleanElections {
 public:
  UncleanElections(const ControllerConfig& config, const MetadataImage& image);

  // kUnclean or kOnline.
  ElectionMode ModeOf(const TopicId& topic);

 private:
  const MetadataImage& image_;
  const bool by_default_;  // for topics without their own setting
  TopicId last_;
  bool last_allowed_ = false;
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_UNCLEAN_ELECTIONS_H_
