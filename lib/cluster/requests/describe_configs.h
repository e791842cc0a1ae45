// File: cluster/requests/describe_configs.h
//
// Implements Kafka's DescribeConfigs, which returns the effective configuration of topics and brokers, with the source
// of each value. A node responds from the cluster's metadata and its own static configuration. It lacks the static
// configuration of other brokers, so it can't describe them.
//
// The functions keep no state and the types only hold data, so any thread may use them.
#ifndef QUORATE_CLUSTER_REQUESTS_DESCRIBE_CONFIGS_H_
#define QUORATE_CLUSTER_REQUESTS_DESCRIBE_CONFIGS_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "base/request_bounds.h"
#include "config/keys.h"
#include "config/topic_settings.h"
#include "metadata/records.h"
#include "quorate/metadata.h"

namespace quorate::requests {

struct DescribeConfigsRequest {
  struct Resource {
    metadata::ConfigResource resource;
    std::vector<std::string> keys = {};  // empty means all keys
    // Describes a topic as if it had these settings; the topic needn't exist yet. Only in-process callers can set this.
    std::optional<config::Values> as_if = {};
    size_t as_if_replicas = 1;
  };
  std::vector<Resource> resources;
  // Only in-process callers can turn these off.
  bool with_synonyms = true;
  bool with_documentation = true;
};

struct ConfigState {
  std::string key;
  std::optional<std::string> value;  // nullopt if the key has no value, or the value is a secret
  config::Source source = config::Source::kDefault;
  bool read_only = false;  // can't be changed while the broker runs
  bool sensitive = false;
  config::KeyType type = config::KeyType::kString;
  std::string documentation;
  std::vector<config::Setting> synonyms;  // the values from all sources, highest precedence first
};

struct DescribeConfigsResponse {
  struct Resource {
    metadata::ConfigResource resource;
    absl::Status status;
    std::vector<ConfigState> configs;  // sorted by key; unknown keys are left out
  };
  std::vector<Resource> resources;  // one for each requested resource, in request order
  bool stale = false;               // the quorum couldn't confirm that the metadata is current
};

// `file` is the static configuration of node `self`. Its keys are broker keys, such as log.retention.ms.
//
// Every topic repeats all the defaults, so a response can be far larger than the metadata. Once `weight` is at its
// limit, the remaining resources fail with POLICY_VIOLATION. Calls that build one response share a weight. Null gives
// the call its own.
DescribeConfigsResponse DescribeConfigs(const DescribeConfigsRequest& request, const MetadataImage& image, NodeId self,
                                        const config::Values& file, MessageWeight* weight = nullptr);

// Returns the configs that topics inherit on this node. Built-in defaults are left out. The keys are
// topic-level names, such as retention.ms.
config::Values SharedTopicConfigs(const MetadataImage& image, NodeId self, const config::Values& file);

// A broker reports some facts about itself as read-only configs, for example the expiry dates of its certificates. The
// callback `own` returns these configs. This function appends them to `described`, which is one resource of a
// DescribeConfigs response. If `keys` isn't empty, only the configs that it names are appended. The function does
// nothing if `described` has an error, or if it describes a topic or the defaults for all brokers.
void AddOwnConfigs(absl::FunctionRef<config::Values()> own, const std::vector<std::string>& keys,
                   DescribeConfigsResponse::Resource* described);

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_DESCRIBE_CONFIGS_H_
