// File: requests/request_table.h
//
// A table with one Row for each request type that nodes serve. A row gives the RPC name and the encoding of its type.
// It also says which node handles the request, and whether the request may be retried. The class Service (service.h)
// uses the same row whether a request arrives as an RPC, over Kafka's protocol or in-process.
// docs/internals/contributing.md says how to add a row.
//
// The rows are constant, so any thread may read them.
#ifndef QUORATE_REQUESTS_REQUEST_TABLE_H_
#define QUORATE_REQUESTS_REQUEST_TABLE_H_

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "config/keys.h"
#include "quorate/metadata.h"
#include "quorum/engine.h"
#include "requests/active_controller.h"
#include "requests/requests.h"
#include "security/authorizer.h"

namespace quorate::requests {

using AnyRequest = std::shared_ptr<const void>;
using AnyResponse = std::shared_ptr<void>;

// The components that "decide" a request: they validate and execute it on the quorum's leader.
struct Deciders {
  ActiveController* controller = nullptr;
  quorum::Engine* engine = nullptr;
};

// The state from which a node serves requests locally.
struct ImageView {
  const MetadataImage& image;
  ClusterId cluster_id;
  NodeId controller;   // the active controller, as far as this node knows
  bool stale = false;  // the quorum didn't confirm in time that `image` is current
  NodeId self;
  const config::Values& file;      // this node's static broker configuration
  const security::Access& access;  // the client's permissions, for filtering the response
  // Returns the configs that this node reports but clients can't set, such as certificate expiry dates. May be null.
  const std::function<config::Values()>& own_configs;
};

struct Row {
  absl::string_view method;   // "/quorate.v1.Admin/CreateTopics"
  const void* tag = nullptr;  // identifies the request type; see TagOf in requests.h
  // True for requests that a broker sends to the controller, such as heartbeats. Only controller listeners serve them.
  // Unlike other requests, they aren't forwarded to the active controller, because the broker finds that node itself.
  bool of_brokers = false;
  // Runs the checks that need no cluster state, so that the receiving node can refuse an invalid request itself.
  std::function<absl::Status(const void* request)> check;
  // Returns the lowest level of the feature quorate.version at which the cluster accepts this request.
  std::function<int16_t(const void* request)> level;
  // Whether the request is idempotent, and so may be retried after a lost response.
  std::function<bool(const void* request)> repeatable;
  // If true, the node that serves the client responds only after it has applied the change to its own metadata.
  bool awaits_image = false;

  std::function<std::string(const void* request)> encode;
  // Sets `forwarded` if another node has forwarded the request.
  std::function<absl::StatusOr<AnyRequest>(absl::string_view bytes, bool* forwarded)> decode;
  std::function<std::string(const void* response, const void* request)> encode_response;
  std::function<absl::StatusOr<AnyResponse>(absl::string_view bytes)> decode_response;

  // Either `decide` or `serve` is set. `decide` runs on a node that believes itself to be the leader. The controller or
  // the engine then verifies that the node really leads. `timeout` is the time left until the request's deadline.
  std::function<void(const Deciders& deciders, const AnyRequest& request, absl::Duration timeout,
                     Done<AnyResponse> done)>
      decide;
  // Runs on the node that received the request, and builds the response from that node's state.
  std::function<AnyResponse(const ImageView& view, const void* request)> serve;
};

absl::Span<const Row> Rows();
// Both return null if there is no such row.
const Row* FindRow(const void* tag);
const Row* FindMethod(absl::string_view method);

// A request type that every node serves from its own metadata image. The response is large, so it is encoded without an
// intermediate struct. Only RPC clients can use these requests.
struct ImageRow {
  absl::string_view method;
  // Decodes the request, and returns the function that builds its response.
  absl::StatusOr<std::function<std::string(const ImageView&)>> (*read)(absl::string_view bytes);
};
absl::Span<const ImageRow> ImageRows();

}  // namespace quorate::requests

#endif  // QUORATE_REQUESTS_REQUEST_TABLE_H_
