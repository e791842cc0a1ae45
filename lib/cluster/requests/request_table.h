// File: cluster/requests/request_table.h
//
// A table with one Row for each request type that nodes serve. A row gives the RPC name and the encoding of its type,
// its permission, its level of quorate.version and its audit lines. It also says which node handles the request, and
// whether the request may be retried. The class Service (service.h) uses the same row whether a request arrives as an
// RPC, over Kafka's protocol or in-process.
//
// This header is for the users of rows, and erases the types. Each request's file defines its row with request_rules.h.
//
// A table is constant once it is filled, so any thread may read it.
#ifndef QUORATE_CLUSTER_REQUESTS_REQUEST_TABLE_H_
#define QUORATE_CLUSTER_REQUESTS_REQUEST_TABLE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "cluster/requests/requests.h"
#include "config/keys.h"
#include "quorate/metadata.h"

namespace quorate::quorum {
class Engine;
}
namespace quorate::security {
class Access;
}

namespace quorate::requests {

class ActiveController;
class KafkaCodec;

// Logs the changes that `response` reports, for a decision whose caller has got an error. It runs first with
// `committed` false, and again if the changes commit after all.
using LateAudit = std::function<void(const void* response, bool committed)>;

// The components that "decide" a request: they validate and execute it on the quorum's leader.
struct Deciders {
  ActiveController* controller = nullptr;
  quorum::Engine* engine = nullptr;
  LateAudit late_audit = {};  // may be null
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

// The input to an access rule, besides the request.
struct RuleInput {
  const security::Access& access;
  const MetadataImage& image;
  bool on_controller_listener;
};

struct Verdict {
  absl::Status refusal = absl::OkStatus();  // not OK if the whole request is refused
  // A rule may refuse individual items of a request, such as single topics. It then puts the allowed items into `rest`,
  // and sets the function `merge`. The node handles only `rest`, and calls `merge` to add the refused items' errors to
  // the response. If all items are refused, the node calls `merge` with null, and `merge` builds the whole response.
  absl::AnyInvocable<AnyResponse(AnyResponse)&&> merge = {};
  AnyRequest rest = {};  // if `merge` is set: a request with the allowed items, or null if there are none

  [[nodiscard]] bool allows_all() const { return refusal.ok() && merge == nullptr; }
};

// The bytes in which a request and its response travel between nodes.
class Codec {
 public:
  virtual ~Codec() = default;

  virtual std::string Encode(const void* request) const = 0;
  // Sets `forwarded` if another node has forwarded the request.
  virtual absl::StatusOr<AnyRequest> Decode(absl::string_view bytes, bool* forwarded) const = 0;
  virtual std::string EncodeResponse(const void* response, const void* request) const = 0;
  virtual absl::StatusOr<AnyResponse> DecodeResponse(absl::string_view bytes) const = 0;
};

struct RowFlags {
  // The node that serves the client responds only after it has applied the change to its own metadata. New permissions
  // then apply to the client's next request to that node.
  bool awaits_image = false;
  // A node without an authorizer refuses the request if it comes from a client. Otherwise any client could plant ACLs
  // that take effect once the cluster is secured.
  bool needs_authorizer = false;
  // A broker sends the request to the controller, such as a heartbeat. Only controller listeners serve it. Unlike other
  // requests, it isn't forwarded to the active controller, because the broker finds that node itself.
  bool of_brokers = false;
};

// RequestRules (request_rules.h) documents the rules that the virtual functions apply.
class Row {
 public:
  virtual ~Row() = default;

  // Runs the checks that need no cluster state, so that the receiving node can refuse an invalid request itself.
  absl::Status Check(const void* request) const;

  virtual int16_t Level(const void* request) const = 0;
  virtual Verdict Judge(const RuleInput& input, const void* request) const = 0;
  virtual bool IsRepeatable(const void* request) const = 0;
  // Only if `is_audited`.
  virtual void Audit(const void* request, const void* response, std::vector<std::string>* lines) const = 0;
  virtual absl::Status CheckEnabled(const config::Values& file) const = 0;
  virtual double CountMutations(const void* request, const void* response, const MetadataImage& image,
                                const config::Values& file) const = 0;
  // Only if `is_local`. Builds the response from the state of the node that received the request.
  virtual AnyResponse Serve(const ImageView& view, const void* request) const = 0;
  // Unless `is_local`. Runs on a node that believes itself to be the leader. The controller or the engine then verifies
  // that the node really leads. `timeout` is the time left until the request's deadline.
  virtual void Decide(const Deciders& deciders, const AnyRequest& request, absl::Duration timeout,
                      Done<AnyResponse>&& done) const = 0;

  std::string method;         // "/quorate.v1.Admin/CreateTopics"
  const void* tag = nullptr;  // identifies the request type; see TagOf in requests.h
  std::unique_ptr<const Codec> codec;
  const KafkaCodec* kafka = nullptr;  // the same object as `codec`, if the request travels as Kafka's bytes
  RowFlags flags;
  bool is_local = false;
  bool is_audited = false;
};

// A request type that every node serves from its own metadata image. The response is large, so it is encoded without an
// intermediate struct. Only RPC clients can use these requests.
struct ImageRow {
  using Responder = absl::StatusOr<std::function<std::string(const ImageView&)>>;

  absl::string_view method;
  Verdict (&needs)(const RuleInput& input);
  // Decodes the request, and returns the function that builds its response.
  Responder (&read)(absl::string_view bytes);
};

class RequestTable {
 public:
  // The requests that a node serves.
  static const RequestTable& OfNode();

  // Takes the ownership of `row` and `codec`. A unique_ptr to their own types would be instantiated for every request.
  void Add(Row* row, absl::string_view method, const Codec* codec);
  void Add(const ImageRow& row) { image_rows_.push_back(row); }

  [[nodiscard]] const std::vector<std::unique_ptr<const Row>>& rows() const { return rows_; }
  [[nodiscard]] const std::vector<ImageRow>& image_rows() const { return image_rows_; }
  // Both return null if there is no such row.
  [[nodiscard]] const Row* Find(const void* tag) const;
  [[nodiscard]] const Row* FindMethod(absl::string_view method) const;

 private:
  std::vector<std::unique_ptr<const Row>> rows_;
  std::vector<ImageRow> image_rows_;
};

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_REQUEST_TABLE_H_
