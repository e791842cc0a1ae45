// File: controller/version.h
//
// Raises the feature quorate.version, one level at a time, once every registered broker, voter and observer supports
// the next one (docs/manual/operations.md). It is never lowered.
//
// Stateless; works on a Draft.
#ifndef QUORATE_CONTROLLER_VERSION_H_
#define QUORATE_CONTROLLER_VERSION_H_

#include "controller/config.h"
#include "controller/draft.h"
#include "controller/requests.h"

namespace quorate::controller {

// Whether this controller would raise it at all.
bool MayRiseFurther(const ControllerConfig& config, const MetadataImage& image);

RaiseVersionResponse RaiseVersion(const RaiseVersionRequest& request, const ControllerConfig& config, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_VERSION_H_
