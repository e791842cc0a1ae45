#include "service/by_key/key_codec.h"

#include "base/little_endian.h"
#include "quorate/limits.h"
#include "service/client/call_errors.h"
#include "service/proposal_codec.h"

namespace quorate::service {
namespace {

absl::Status MalformedRoutes() {
  return MakeError(Reason::kCorruption, Outcome::kNotApplied, "the server sent no valid routes");
}

void PutKeyText(absl::string_view text, std::string* out) {
  AppendLittleEndian(static_cast<uint32_t>(text.size()), out);
  out->append(text.data(), text.size());
}

absl::string_view TakeKeyText(ByteReader* in) { return in->TakeString<uint32_t>(limits::kRpcMessageBytesMax); }

void PutKeyUuid(const Uuid& id, std::string* out) {
  AppendLittleEndian(id.high(), out);
  AppendLittleEndian(id.low(), out);
}

Uuid TakeKeyUuid(ByteReader* in) { return {in->Take<uint64_t>(), in->Take<uint64_t>()}; }

void PutKeyEndpoint(const Endpoint& endpoint, std::string* out) {
  PutKeyText(endpoint.host, out);
  AppendLittleEndian(endpoint.port, out);
}

Endpoint TakeKeyEndpoint(ByteReader* in) { return {"", std::string(TakeKeyText(in)), in->Take<uint16_t>()}; }

}  // namespace

std::string EncodeKeyRequest(const KeyRequest& request) {
  std::string out;
  AppendLittleEndian(static_cast<uint8_t>(request.kind), &out);
  AppendLittleEndian(static_cast<uint8_t>(request.from_instance), &out);
  PutKeyUuid(request.cluster.value(), &out);
  PutKeyText(request.topic, &out);
  PutKeyUuid(request.topic_id, &out);
  AppendLittleEndian(request.partition, &out);
  WireProposal body;
  body.proposal_id = request.proposal.id;
  body.frees_space = request.proposal.frees_space;
  body.host_version = request.proposal.host_version;
  body.timeout_ms = WireMillis(request.proposal.timeout);
  const std::vector<absl::string_view> records(request.proposal.records.begin(), request.proposal.records.end());
  PutKeyText(EncodePropose(body, records, /*no_forwarding=*/true), &out);
  return out;
}

absl::StatusOr<KeyRequest> DecodeKeyRequest(absl::string_view bytes) {
  ByteReader in(bytes);
  KeyRequest request;
  request.kind = static_cast<KeyRequest::Kind>(in.Take<uint8_t>());
  const auto flags = in.Take<uint8_t>();
  request.from_instance = flags == 1;
  request.cluster = ClusterId(TakeKeyUuid(&in));
  request.topic = std::string(TakeKeyText(&in));
  request.topic_id = TakeKeyUuid(&in);
  request.partition = in.Take<int32_t>();
  StreamRequest body;
  if (!DecodePropose(TakeKeyText(&in), &body).ok() || !in.AtEnd() || request.kind > KeyRequest::Kind::kDelivery ||
      flags > 1 || request.partition < 0 || request.topic.size() > limits::kTopicNameBytesMax ||
      !body.proposals.front().proposal_id.has_value() ||
      (request.kind == KeyRequest::Kind::kQuery && body.records.size() != 1) ||
      (request.kind == KeyRequest::Kind::kDelivery && (!request.from_instance || body.records.empty()))) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "not a valid call by key");
  }
  for (const absl::string_view record : body.records) request.proposal.records.emplace_back(record);
  request.proposal.id = body.proposals.front().proposal_id;
  request.proposal.frees_space = body.proposals.front().frees_space;
  request.proposal.host_version = body.proposals.front().host_version;
  request.proposal.timeout = absl::Milliseconds(body.proposals.front().timeout_ms);
  return request;
}

std::string EncodeKeyRoutes(const KeyRoutes& routes) {
  std::string out;
  PutKeyUuid(routes.cluster.value(), &out);
  PutKeyUuid(routes.topic_id, &out);
  AppendLittleEndian(routes.version.first.value(), &out);
  AppendLittleEndian(routes.version.second.value(), &out);
  AppendLittleEndian(static_cast<uint32_t>(routes.hosts.size()), &out);
  for (const auto& [id, endpoint] : routes.hosts) {
    AppendLittleEndian(id.value(), &out);
    PutKeyEndpoint(endpoint, &out);
  }
  AppendLittleEndian(static_cast<int32_t>(routes.replicas.size()), &out);
  for (const std::vector<NodeId>& replicas : routes.replicas) {
    AppendLittleEndian(static_cast<uint8_t>(replicas.size()), &out);
    for (const NodeId id : replicas) AppendLittleEndian(id.value(), &out);
  }
  if (!routes.identity.cluster.is_zero()) PutKeyText(EncodeIdentity(routes.identity), &out);
  return out;
}

absl::StatusOr<KeyRoutes> DecodeKeyRoutes(absl::string_view bytes) {
  ByteReader in(bytes);
  KeyRoutes routes;
  routes.cluster = ClusterId(TakeKeyUuid(&in));
  routes.topic_id = TakeKeyUuid(&in);
  routes.version.first = Epoch(in.Take<int32_t>());
  routes.version.second = Offset(in.Take<int64_t>());
  for (auto left = in.Take<uint32_t>(); left > 0 && in.ok(); --left) {
    const NodeId id(in.Take<int32_t>());
    routes.hosts[id] = TakeKeyEndpoint(&in);
  }
  const auto partitions = in.Take<int32_t>();
  if (partitions < 1 || partitions > limits::kPartitionsPerTopicMax) return MalformedRoutes();
  routes.replicas.resize(static_cast<size_t>(partitions));
  for (std::vector<NodeId>& replicas : routes.replicas) {
    for (int left = in.Take<uint8_t>(); left > 0; --left) replicas.emplace_back(in.Take<int32_t>());
  }
  if (!in.ok() || routes.hosts.empty()) return MalformedRoutes();
  routes.identity = DecodeIdentity(TakeKeyText(&in));
  return routes;
}

}  // namespace quorate::service
