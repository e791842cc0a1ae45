// File: controller/lossy_elections.h
//
// Remembers the elections that may have lost committed records (metadata/losses_section.h). Health reports each until
// an operator confirms it, and groups return to the end of the winner's log.
//
// The functions keep no state; they add their records to `draft`.
#ifndef QUORATE_CONTROLLER_LOSSY_ELECTIONS_H_
#define QUORATE_CONTROLLER_LOSSY_ELECTIONS_H_

#include "absl/status/statusor.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/unclean_recovery.h"
#include "quorate/metadata.h"
#include "wire/messages/quorate.h"

namespace quorate::controller {

// Adds a LossRecord for each lossy election in `draft`, and for each last member of an ISR that leaves its partition
// to the eligible leader replicas by losing its log. `before` is the image with which the decision began.
void RecordLossyElections(const MetadataImage& before, const LogReports& reports, Draft& draft);

// A partition without an unconfirmed election is skipped. An unknown one fails the request.
absl::StatusOr<wire::ConfirmElectionsResponse> ConfirmElections(const wire::ConfirmElectionsRequest& request,
                                                                const ControllerConfig& config, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_LOSSY_ELECTIONS_H_
