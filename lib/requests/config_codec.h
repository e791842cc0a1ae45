// File: requests/config_codec.h
//
// Encodes and decodes AlterConfigs and DescribeConfigs (proto/quorate/v1/admin.proto). As in admin_codec.h, decoders of
// requests check counts and lengths.
//
// Pure functions; any thread.
#ifndef QUORATE_REQUESTS_CONFIG_CODEC_H_
#define QUORATE_REQUESTS_CONFIG_CODEC_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "controller/admin_requests.h"
#include "requests/describe_configs.h"

namespace quorate::requests {

std::string EncodeAlterConfigs(const controller::AlterConfigsRequest& request);
absl::StatusOr<controller::AlterConfigsRequest> DecodeAlterConfigs(absl::string_view bytes, bool* forwarded);
std::string EncodeConfigOutcomes(const controller::AlterConfigsResponse& response);
absl::StatusOr<controller::AlterConfigsResponse> DecodeConfigOutcomes(absl::string_view bytes);

// A topic's effective configuration takes about 10 KB, so the response stays far below kRpcMessageBytesMax.
inline constexpr size_t kResourcesPerDescription = 500;
std::string EncodeDescribeConfigs(const DescribeConfigsRequest& request);
absl::StatusOr<DescribeConfigsRequest> DecodeDescribeConfigs(absl::string_view bytes, bool* forwarded);
std::string EncodeConfigs(const DescribeConfigsResponse& response);
absl::StatusOr<DescribeConfigsResponse> DecodeConfigs(absl::string_view bytes);

}  // namespace quorate::requests

#endif  // QUORATE_REQUESTS_CONFIG_CODEC_H_
