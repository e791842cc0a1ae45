#include "transport/peer_codec.h"

#include <google/protobuf/arena.h>
#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "base/message_kinds.h"
#include "quorate/limits.h"
#include "quorate/messages.h"
#include "quorate/status.h"
#include "quorate/v1/peer.pb.h"
#include "transport/admission.h"
#include "transport/proto_weight.h"

namespace quorate::transport {

// ---- Fields ---------------------------------------------------------------------------------------------------------
//
// The field-by-field part of the peer codec: each message body to its protobuf message and back.

void PutUuid(const Uuid& from, v1::Uuid* to);
void PutReplicaKey(const ReplicaKey& from, v1::ReplicaKey* to);
// All but FetchResponse::batches. It marks the request id of a probe, so set that first.
void PutBody(const MessageBody& from, v1::PeerMessage* to);

// False when a required field is missing or a number can't be represented; the caller drops the message.
Uuid GetUuid(const v1::Uuid& from);
bool GetReplicaKey(const v1::ReplicaKey& from, ReplicaKey* to);
bool GetBody(const v1::PeerMessage& from, MessageBody* to);

namespace {

static_assert(static_cast<int>(PeerError::kNotLeader) == v1::PEER_ERROR_NOT_LEADER);
static_assert(static_cast<int>(PeerError::kShuttingDown) == v1::PEER_ERROR_SHUTTING_DOWN);
static_assert(static_cast<int>(PeerError::kVoterChangeRefused) == v1::PeerError_MAX);
static_assert(static_cast<int>(VoterChange::Kind::kUpdate) == v1::VoterChangeKind_MAX);

void PutEndpoint(const Endpoint& from, v1::Endpoint* to) {
  to->set_listener(from.listener);
  to->set_host(from.host);
  to->set_port(from.port);
}

bool GetEndpoints(const google::protobuf::RepeatedPtrField<v1::Endpoint>& from, std::vector<Endpoint>* to) {
  if (static_cast<size_t>(from.size()) > limits::kEndpointsMax) return false;
  to->reserve(from.size());
  for (const v1::Endpoint& endpoint : from) {
    if (endpoint.port() > UINT16_MAX) return false;
    to->push_back({endpoint.listener(), endpoint.host(), static_cast<uint16_t>(endpoint.port())});
  }
  return true;
}

void PutPosition(const LogPosition& from, v1::LogPosition* to) {
  to->set_epoch(from.epoch.value());
  to->set_end(from.end.value());
}

bool GetPosition(const v1::LogPosition& from, LogPosition* to) {
  if (!from.has_epoch() || !from.has_end()) return false;
  *to = {Epoch(from.epoch()), Offset(from.end())};
  return true;
}

void PutStanding(const Standing& from, v1::Standing* to) {
  if (!from.history.is_zero()) PutUuid(from.history.value(), to->mutable_history());
  if (!from.founding.is_zero()) PutUuid(from.founding.value(), to->mutable_founding());
  to->set_initial_voters(from.initial_voters);
  to->set_bound(from.bound);
  to->set_has_data(from.has_data);
  to->set_blank(from.blank);
  to->set_heard_of_history(from.heard_of_history);
  to->set_fingerprint(from.fingerprint);
}

Standing GetStanding(const v1::Standing& from) {
  return {.history = HistoryId(GetUuid(from.history())),
          .founding = HistoryId(GetUuid(from.founding())),
          .initial_voters = from.initial_voters(),
          .bound = from.bound(),
          .has_data = from.has_data(),
          .blank = from.blank(),
          .heard_of_history = from.heard_of_history(),
          .fingerprint = from.fingerprint()};
}

// What all responses have in common. The leader is left out when there is nothing to say about it.
template <typename Response, typename Proto>
void PutAnswer(const Response& from, Proto* to) {
  to->set_error(static_cast<v1::PeerError>(from.error));
  to->set_epoch(from.epoch.value());
  to->mutable_leader()->set_id(from.leader.id.value());
  for (const Endpoint& endpoint : from.leader.endpoints) PutEndpoint(endpoint, to->mutable_leader()->add_endpoints());
}

template <typename Proto, typename Response>
bool GetAnswer(const Proto& from, Response* to) {
  if (!v1::PeerError_IsValid(from.error()) || !from.has_epoch() || !from.has_leader() || !from.leader().has_id()) {
    return false;
  }
  to->error = static_cast<PeerError>(from.error());
  to->epoch = Epoch(from.epoch());
  to->leader.id = NodeId(from.leader().id());
  return GetEndpoints(from.leader().endpoints(), &to->leader.endpoints);
}

template <typename Side>
std::string EncodeSide(const Side& from) {
  std::string out;
  AppendLittleEndian(static_cast<uint8_t>(from.topic), &out);
  AppendLittleEndian(from.history.value().high(), &out);
  AppendLittleEndian(from.history.value().low(), &out);
  AppendLittleEndian(static_cast<uint32_t>(from.bytes.size()), &out);
  out.append(from.bytes.view().data(), from.bytes.size());
  return out;
}

template <typename Side>
bool DecodeSide(absl::string_view from, Side* to) {
  ByteReader in(from);
  to->topic = static_cast<SideTopic>(in.Take<uint8_t>());
  const auto history_high = in.Take<uint64_t>();
  to->history = HistoryId(Uuid(history_high, in.Take<uint64_t>()));
  to->bytes = Bytes::FromString(std::string(in.TakeString<uint32_t>(UINT32_MAX)));
  return in.ok();
}

struct BodyWriter {
  v1::PeerMessage* out;

  void operator()(const VoteRequest& m) const {
    v1::VoteRequest* to = out->mutable_vote_request();
    to->set_epoch(m.epoch.value());
    PutPosition(m.log_end, to->mutable_log_end());
    to->set_pre_vote(m.pre_vote);
  }
  void operator()(const VoteResponse& m) const {
    v1::VoteResponse* to = out->mutable_vote_response();
    PutAnswer(m, to);
    to->set_pre_vote(m.pre_vote);
    to->set_granted(m.granted);
  }
  void operator()(const BeginEpochRequest& m) const {
    v1::BeginEpochRequest* to = out->mutable_begin_epoch_request();
    to->set_epoch(m.epoch.value());
    for (const Endpoint& endpoint : m.leader_endpoints) PutEndpoint(endpoint, to->add_leader_endpoints());
  }
  void operator()(const BeginEpochResponse& m) const { PutAnswer(m, out->mutable_begin_epoch_response()); }
  void operator()(const EndEpochRequest& m) const {
    v1::EndEpochRequest* to = out->mutable_end_epoch_request();
    to->set_epoch(m.epoch.value());
    for (const ReplicaKey& successor : m.preferred_successors) PutReplicaKey(successor, to->add_preferred_successors());
  }
  void operator()(const EndEpochResponse& m) const { PutAnswer(m, out->mutable_end_epoch_response()); }
  void operator()(const FetchRequest& m) const {
    v1::FetchRequest* to = out->mutable_fetch_request();
    to->set_epoch(m.epoch.value());
    to->set_session(m.session);
    to->set_fetch_offset(m.fetch_offset.value());
    to->set_last_fetched_epoch(m.last_fetched_epoch.value());
    to->set_durable_end(m.durable_end.value());
    to->set_high_watermark(m.high_watermark.value());
    to->set_credit_bytes(m.credit_bytes);
    to->set_read_round(m.read_round);
    to->set_priority(m.priority);
    to->set_repair(m.repair);
    to->set_busy(m.busy);
  }
  void operator()(const FetchResponse& m) const {
    v1::FetchResponse* to = out->mutable_fetch_response();
    PutAnswer(m, to);
    to->set_session(m.session);
    to->set_base_offset(m.base_offset.value());
    to->set_high_watermark(m.high_watermark.value());
    if (m.diverging.has_value()) PutPosition(*m.diverging, to->mutable_diverging());
    if (m.snapshot.has_value()) PutPosition(*m.snapshot, to->mutable_snapshot());
    to->set_read_round(m.read_round);
  }
  void operator()(const ReadRequest& m) const {
    v1::ReadRequest* to = out->mutable_read_request();
    to->set_epoch(m.epoch.value());
    to->set_read_id(m.read_id);
  }
  void operator()(const ReadResponse& m) const {
    v1::ReadResponse* to = out->mutable_read_response();
    PutAnswer(m, to);
    to->set_read_id(m.read_id);
    to->set_read_offset(m.read_offset.value());
  }
  void operator()(const SnapshotRequest& m) const {
    v1::SnapshotRequest* to = out->mutable_snapshot_request();
    to->set_epoch(m.epoch.value());
    PutPosition(m.snapshot, to->mutable_snapshot());
    to->set_position(m.position);
    to->set_bytes_max(m.bytes_max);
    to->set_digest(m.digest);
  }
  void operator()(const SnapshotResponse& m) const {
    v1::SnapshotResponse* to = out->mutable_snapshot_response();
    PutAnswer(m, to);
    PutPosition(m.snapshot, to->mutable_snapshot());
    to->set_position(m.position);
    to->set_total(m.total);
    to->set_digest(m.digest);
    to->set_data_crc(m.data_crc);
    to->set_data(m.data.view().data(), m.data.size());
  }
  void operator()(const ProbeBody auto& m) const {
    Epoch epoch;
    if constexpr (requires { m.epoch; }) epoch = m.epoch;
    out->mutable_probe_request()->set_epoch(epoch.value());
  }
  void operator()(const ProbeResponse& m) const {
    v1::ProbeResponse* to = out->mutable_probe_response();
    PutAnswer(m, to);
    to->set_kraft_version_min(m.kraft_version_min);
    to->set_kraft_version_max(m.kraft_version_max);
  }
  void operator()(const RepairQuestion& m) const { Ask(kRepairRequestIdBit, std::string(m.bytes.view())); }
  void operator()(const RepairAnswer& m) const { Answer(kRepairRequestIdBit, std::string(m.bytes.view())); }
  void operator()(const SideRequest& m) const { Ask(kSideRequestId, EncodeSide(m)); }
  void operator()(const SideResponse& m) const { Answer(kSideRequestId, EncodeSide(m)); }
  void operator()(const HostBundle& m) const { Ask(kHostLinkRequestId, std::string(m.bytes.view())); }
  void operator()(const HostPulse& m) const { Answer(kHostLinkRequestId, std::string(m.bytes.view())); }
  void operator()(const VoterChangeRequest& m) const {
    v1::VoterChangeRequest* to = out->mutable_voter_change_request();
    to->set_epoch(m.epoch.value());
    to->set_kind(static_cast<v1::VoterChangeKind>(m.change.kind));
    PutReplicaKey(m.change.voter.key, to->mutable_voter());
    for (const Endpoint& endpoint : m.change.voter.endpoints) PutEndpoint(endpoint, to->add_endpoints());
    to->set_kraft_version_min(m.change.voter.kraft_version_min);
    to->set_kraft_version_max(m.change.voter.kraft_version_max);
    to->set_automatic(m.change.automatic);
  }
  void operator()(const VoterChangeResponse& m) const {
    v1::VoterChangeResponse* to = out->mutable_voter_change_response();
    PutAnswer(m, to);
    to->set_message(m.message);
  }

  void Ask(uint64_t mark, std::string bytes) const {
    out->set_request_id(out->request_id() | mark);
    out->mutable_probe_request()->set_epoch(0);
    out->mutable_probe_request()->set_repair(std::move(bytes));
  }
  void Answer(uint64_t mark, std::string bytes) const {
    out->set_request_id(out->request_id() | mark);
    (*this)(ProbeResponse());
    out->mutable_probe_response()->set_repair(std::move(bytes));
  }
};

// A kraft.version as it travels: protobuf has no 16-bit numbers.
bool GetVersion(int32_t from, int16_t* to) {
  *to = static_cast<int16_t>(from);
  return from >= 0 && from <= INT16_MAX;
}

bool Get(const v1::VoteRequest& from, VoteRequest* to) {
  if (!from.has_epoch() || !from.has_log_end()) return false;
  to->epoch = Epoch(from.epoch());
  to->pre_vote = from.pre_vote();
  return GetPosition(from.log_end(), &to->log_end);
}

bool Get(const v1::VoteResponse& from, VoteResponse* to) {
  to->pre_vote = from.pre_vote();
  to->granted = from.granted();
  return GetAnswer(from, to);
}

bool Get(const v1::BeginEpochRequest& from, BeginEpochRequest* to) {
  if (!from.has_epoch()) return false;
  to->epoch = Epoch(from.epoch());
  return GetEndpoints(from.leader_endpoints(), &to->leader_endpoints);
}

bool Get(const v1::BeginEpochResponse& from, BeginEpochResponse* to) { return GetAnswer(from, to); }

bool Get(const v1::EndEpochRequest& from, EndEpochRequest* to) {
  if (!from.has_epoch() || static_cast<size_t>(from.preferred_successors_size()) > limits::kVotersMax) return false;
  to->epoch = Epoch(from.epoch());
  to->preferred_successors.resize(from.preferred_successors_size());
  for (int i = 0; i < from.preferred_successors_size(); ++i) {
    if (!GetReplicaKey(from.preferred_successors(i), &to->preferred_successors[i])) return false;
  }
  return true;
}

bool Get(const v1::EndEpochResponse& from, EndEpochResponse* to) { return GetAnswer(from, to); }

bool Get(const v1::FetchRequest& from, FetchRequest* to) {
  if (!from.has_epoch() || !from.has_session() || !from.has_fetch_offset() || !from.has_last_fetched_epoch() ||
      !from.has_durable_end() || !from.has_high_watermark() || !from.has_credit_bytes() || !from.has_read_round()) {
    return false;
  }
  to->epoch = Epoch(from.epoch());
  to->session = from.session();
  to->fetch_offset = Offset(from.fetch_offset());
  to->last_fetched_epoch = Epoch(from.last_fetched_epoch());
  to->durable_end = Offset(from.durable_end());
  to->high_watermark = Offset(from.high_watermark());
  to->credit_bytes = from.credit_bytes();
  to->read_round = from.read_round();
  if (!from.has_priority() || from.priority() > kPriorityMax) return false;
  to->priority = static_cast<uint8_t>(from.priority());
  to->repair = from.repair();
  to->busy = from.busy();
  return true;
}

bool Get(const v1::FetchResponse& from, FetchResponse* to) {
  if (!GetAnswer(from, to) || !from.has_session() || !from.has_base_offset() || !from.has_high_watermark() ||
      !from.has_read_round()) {
    return false;
  }
  to->session = from.session();
  to->base_offset = Offset(from.base_offset());
  to->high_watermark = Offset(from.high_watermark());
  to->read_round = from.read_round();
  if (from.has_diverging() && !GetPosition(from.diverging(), &to->diverging.emplace())) return false;
  if (from.has_snapshot() && !GetPosition(from.snapshot(), &to->snapshot.emplace())) return false;
  return true;
}

bool Get(const v1::ReadRequest& from, ReadRequest* to) {
  if (!from.has_epoch() || !from.has_read_id()) return false;
  to->epoch = Epoch(from.epoch());
  to->read_id = from.read_id();
  return true;
}

bool Get(const v1::ReadResponse& from, ReadResponse* to) {
  if (!GetAnswer(from, to) || !from.has_read_id() || !from.has_read_offset()) return false;
  to->read_id = from.read_id();
  to->read_offset = Offset(from.read_offset());
  return true;
}

bool Get(const v1::SnapshotRequest& from, SnapshotRequest* to) {
  if (!from.has_epoch() || !from.has_position() || !from.has_bytes_max() || !from.has_digest()) return false;
  to->epoch = Epoch(from.epoch());
  to->position = from.position();
  to->bytes_max = from.bytes_max();
  to->digest = from.digest();
  return from.has_snapshot() && GetPosition(from.snapshot(), &to->snapshot);
}

bool Get(const v1::SnapshotResponse& from, SnapshotResponse* to) {
  if (!GetAnswer(from, to) || !from.has_position() || !from.has_total() || !from.has_digest() || !from.has_data_crc()) {
    return false;
  }
  to->position = from.position();
  to->total = from.total();
  to->digest = from.digest();
  to->data_crc = from.data_crc();
  to->data = Bytes::FromString(from.data());
  return from.has_snapshot() && GetPosition(from.snapshot(), &to->snapshot);
}

bool Get(const v1::ProbeResponse& from, ProbeResponse* to) {
  return GetAnswer(from, to) && from.has_kraft_version_min() && from.has_kraft_version_max() &&
         GetVersion(from.kraft_version_min(), &to->kraft_version_min) &&
         GetVersion(from.kraft_version_max(), &to->kraft_version_max);
}

bool Get(const v1::VoterChangeRequest& from, VoterChangeRequest* to) {
  if (!from.has_epoch() || !from.has_voter() || !from.has_kraft_version_min() || !from.has_kraft_version_max()) {
    return false;
  }
  if (!v1::VoterChangeKind_IsValid(from.kind()) || from.kind() == v1::VOTER_CHANGE_KIND_UNSPECIFIED) return false;
  to->epoch = Epoch(from.epoch());
  to->change.kind = static_cast<VoterChange::Kind>(from.kind());
  to->change.automatic = from.automatic();
  Voter& voter = to->change.voter;
  return GetReplicaKey(from.voter(), &voter.key) && GetEndpoints(from.endpoints(), &voter.endpoints) &&
         GetVersion(from.kraft_version_min(), &voter.kraft_version_min) &&
         GetVersion(from.kraft_version_max(), &voter.kraft_version_max);
}

bool Get(const v1::VoterChangeResponse& from, VoterChangeResponse* to) {
  to->message = from.message();
  return GetAnswer(from, to);
}

// The core's five requests have no mark. CheckFields sees to it that each is sent with the fields that mean it here.
MessageBody ProbeThatFits(Epoch epoch, const Message& message) {
  if (epoch != Epoch(0)) return EpochNotice{epoch};
  if (message.request_incarnation != message.from_incarnation) return FounderNotice();
  if (message.to.id == kProbePeer || !message.standing.has_value()) return EndpointCheck();
  if (message.standing->bound) return HistoryCheck();
  return FoundingQuestion();
}

// Gives a probe its type, once all other fields of `to` are decoded (docs/internals/formats/probes.md).
bool TellProbeApart(const v1::PeerMessage& from, Message* to) {
  const bool is_response = from.has_probe_response();
  const std::string& bytes = is_response ? from.probe_response().repair() : from.probe_request().repair();
  MessageBody& body = to->body;
  if ((to->request_id & kRepairRequestIdBit) != 0) {
    to->request_id &= ~kRepairRequestIdBit;
    (is_response ? body.emplace<RepairAnswer>().bytes : body.emplace<RepairQuestion>().bytes) =
        Bytes::FromString(bytes);
    return true;
  }
  if (to->request_id == kSideRequestId) {
    to->request_id = 0;
    return is_response ? DecodeSide(bytes, &body.emplace<SideResponse>())
                       : DecodeSide(bytes, &body.emplace<SideRequest>());
  }
  if (!bytes.empty()) {
    (is_response ? body.emplace<HostPulse>().bytes : body.emplace<HostBundle>().bytes) = Bytes::FromString(bytes);
    return std::exchange(to->request_id, 0) == kHostLinkRequestId;
  }
  if (!is_response) body = ProbeThatFits(Epoch(from.probe_request().epoch()), *to);
  return true;
}

}  // namespace

void PutUuid(const Uuid& from, v1::Uuid* to) {
  to->set_high(from.high());
  to->set_low(from.low());
}

Uuid GetUuid(const v1::Uuid& from) { return Uuid(from.high(), from.low()); }

void PutReplicaKey(const ReplicaKey& from, v1::ReplicaKey* to) {
  to->set_id(from.id.value());
  if (!from.directory.is_zero()) PutUuid(from.directory.value(), to->mutable_directory());
}

bool GetReplicaKey(const v1::ReplicaKey& from, ReplicaKey* to) {
  if (!from.has_id()) return false;
  to->id = NodeId(from.id());
  to->directory = from.has_directory() ? DirectoryId(GetUuid(from.directory())) : DirectoryId();
  return true;
}

void PutBody(const MessageBody& from, v1::PeerMessage* to) { std::visit(BodyWriter{to}, from); }

bool GetBody(const v1::PeerMessage& from, MessageBody* to) {
  switch (from.body_case()) {
    case v1::PeerMessage::kVoteRequest:
      return Get(from.vote_request(), &to->emplace<VoteRequest>());
    case v1::PeerMessage::kVoteResponse:
      return Get(from.vote_response(), &to->emplace<VoteResponse>());
    case v1::PeerMessage::kBeginEpochRequest:
      return Get(from.begin_epoch_request(), &to->emplace<BeginEpochRequest>());
    case v1::PeerMessage::kBeginEpochResponse:
      return Get(from.begin_epoch_response(), &to->emplace<BeginEpochResponse>());
    case v1::PeerMessage::kEndEpochRequest:
      return Get(from.end_epoch_request(), &to->emplace<EndEpochRequest>());
    case v1::PeerMessage::kEndEpochResponse:
      return Get(from.end_epoch_response(), &to->emplace<EndEpochResponse>());
    case v1::PeerMessage::kFetchRequest:
      return Get(from.fetch_request(), &to->emplace<FetchRequest>());
    case v1::PeerMessage::kFetchResponse:
      return Get(from.fetch_response(), &to->emplace<FetchResponse>());
    case v1::PeerMessage::kReadRequest:
      return Get(from.read_request(), &to->emplace<ReadRequest>());
    case v1::PeerMessage::kReadResponse:
      return Get(from.read_response(), &to->emplace<ReadResponse>());
    case v1::PeerMessage::kSnapshotRequest:
      return Get(from.snapshot_request(), &to->emplace<SnapshotRequest>());
    case v1::PeerMessage::kSnapshotResponse:
      return Get(from.snapshot_response(), &to->emplace<SnapshotResponse>());
    case v1::PeerMessage::kProbeRequest:
      *to = EndpointCheck();  // until TellProbeApart
      return from.probe_request().has_epoch();
    case v1::PeerMessage::kProbeResponse:
      return Get(from.probe_response(), &to->emplace<ProbeResponse>());
    case v1::PeerMessage::kVoterChangeRequest:
      return Get(from.voter_change_request(), &to->emplace<VoterChangeRequest>());
    case v1::PeerMessage::kVoterChangeResponse:
      return Get(from.voter_change_response(), &to->emplace<VoterChangeResponse>());
    case v1::PeerMessage::kHello:
    case v1::PeerMessage::BODY_NOT_SET:
      return false;
  }
  return false;
}

// ---- Frames ---------------------------------------------------------------------------------------------------------

namespace {

using google::protobuf::io::CodedInputStream;
using google::protobuf::io::CodedOutputStream;

// (15 << 3) | length-delimited: the key of PeerMessage.batches.
constexpr uint8_t kBatchKey = 0x7a;
static_assert(v1::PeerMessage::kBatchesFieldNumber == 15);

// Most messages fit; protobuf takes more from the heap when one doesn't.
constexpr size_t kArenaBytes = 3072;

struct StackArena {
  alignas(8) char block[kArenaBytes];
  google::protobuf::Arena arena{block, kArenaBytes};  // ArenaOptions would put each allocation on a slower path

  v1::PeerMessage* NewMessage() { return v1::PeerMessage::default_instance().New(&arena); }
};

absl::Status Malformed(absl::string_view what) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat("not a valid peer message: ", what));
}

void Serialize(const v1::PeerMessage& message, WireHead* head) {
  head->resize(message.ByteSizeLong());
  (void)message.SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(head->data()));
}

// Where the batches begin: the length of the top-level fields before the first of them. Only lengths are looked
// at; protobuf checks the fields themselves.
absl::StatusOr<size_t> HeadLength(absl::string_view bytes) {
  CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()), static_cast<int>(bytes.size()));
  while (true) {
    const int at = in.CurrentPosition();
    if (static_cast<size_t>(at) == bytes.size()) return bytes.size();
    const uint32_t key = in.ReadTag();
    if (key == kBatchKey) return static_cast<size_t>(at);
    uint64_t number = 0;
    bool ok = key != 0;
    switch (key & 7) {
      case 0:
        ok = ok && in.ReadVarint64(&number);
        break;
      case 1:
        ok = ok && in.Skip(8);
        break;
      case 2:
        ok = ok && in.ReadVarint64(&number) && number <= bytes.size() - in.CurrentPosition() &&
             in.Skip(static_cast<int>(number));
        break;
      case 5:
        ok = ok && in.Skip(4);
        break;
      default:
        ok = false;
    }
    if (!ok) return Malformed(absl::StrCat("field key ", key, " at byte ", at));
  }
}

// Slices the batches out of what stands behind the head.
absl::Status DecodeBatches(const Bytes& bytes, std::vector<Batch>* batches) {
  const absl::string_view view = bytes.view();
  size_t position = 0;
  while (position < view.size()) {
    CodedInputStream in(reinterpret_cast<const uint8_t*>(view.data()) + position,
                        static_cast<int>(view.size() - position));
    uint32_t length = 0;
    if (in.ReadTag() != kBatchKey) return Malformed("something stands behind the batches");
    if (!in.ReadVarint32(&length)) return Malformed("a batch without a length");
    position += in.CurrentPosition();
    if (length > view.size() - position) return Malformed("a batch longer than the message");
    absl::StatusOr<Batch> batch = Batch::Parse(bytes.Slice(position, length));
    if (!batch.ok()) return batch.status();
    if (batch->size() != length) return Malformed("bytes behind a batch");
    batches->push_back(*std::move(batch));
    position += length;
  }
  return absl::OkStatus();
}

absl::Status CheckSize(size_t size) {
  if (size <= limits::kPeerMessageBytesMax) return absl::OkStatus();
  return MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                   absl::StrCat("a peer message has ", size, " bytes; at most ", limits::kPeerMessageBytesMax,
                                " are allowed (limits::kPeerMessageBytesMax)"));
}

// The incarnation that a message needn't name: that of the side which asked.
const IncarnationId& AskersIncarnation(const TransportIdentity& sender, const TransportIdentity& receiver,
                                       bool is_response) {
  return is_response ? receiver.incarnation : sender.incarnation;
}

// `own` returns what stands from a position on as bytes that live on with the batches.
absl::StatusOr<Message> DecodeWith(absl::string_view bytes, const StreamEnds& ends,
                                   absl::FunctionRef<Bytes(size_t position)> own) {
  if (absl::Status s = CheckSize(bytes.size()); !s.ok()) return s;
  const absl::StatusOr<size_t> head = HeadLength(bytes);
  if (!head.ok()) return head.status();
  // Every node must accept what any other sends, so this limit doesn't follow the node's memory.
  constexpr size_t kUnweighedBytesMax = 4096;
  if (MessageWeight weight(5 * limits::kPeerMessageBytesMax);
      *head > kUnweighedBytesMax && !WeighProto(bytes.substr(0, *head), *v1::PeerMessage::descriptor(), &weight)) {
    return Malformed(weight.fits() ? "protobuf can't parse it" : "it has too many fields");
  }
  StackArena arena;
  v1::PeerMessage* in = arena.NewMessage();
  if (!in->ParseFromArray(bytes.data(), static_cast<int>(*head))) return Malformed("protobuf can't parse it");

  Message message;
  if (!GetBody(*in, &message.body)) return Malformed("its body is missing, unknown or incomplete");
  if (!in->has_request_id()) return Malformed("no request_id");
  message.cluster_id = ends.remote.cluster_id;
  message.from = ends.remote.self;
  message.from_incarnation = ends.remote.incarnation;
  message.request_id = in->request_id();
  message.request_incarnation = in->has_request_incarnation()
                                    ? IncarnationId(GetUuid(in->request_incarnation()))
                                    : AskersIncarnation(ends.remote, ends.local, message.IsResponse());
  if (in->has_standing()) message.standing = GetStanding(in->standing());
  message.to = ends.local.self;
  if (in->has_to() && !GetReplicaKey(in->to(), &message.to)) return Malformed("an addressee without an id");
  if ((in->has_probe_request() || in->has_probe_response()) && !TellProbeApart(*in, &message))
    return Malformed("a probe of no known kind");
  if (*head < bytes.size()) {
    auto* fetch = std::get_if<FetchResponse>(&message.body);
    if (fetch == nullptr) return Malformed("batches beside something else than a FetchResponse");
    if (absl::Status s = DecodeBatches(own(*head), &fetch->batches); !s.ok()) return s;
  }
  if (absl::Status s = CheckFields(message); !s.ok()) return s;
  return message;
}

}  // namespace

size_t PeerFrame::size() const {
  size_t total = head.size();
  char prefix[kBatchPrefixBytesMax];
  for (const Batch& batch : batches) total += WriteBatchPrefix(batch.size(), prefix) + batch.size();
  return total;
}

size_t WriteBatchPrefix(size_t size, char* out) {
  auto* at = reinterpret_cast<uint8_t*>(out);
  *at++ = kBatchKey;
  at = CodedOutputStream::WriteVarint32ToArray(static_cast<uint32_t>(size), at);
  return static_cast<size_t>(reinterpret_cast<char*>(at) - out);
}

PeerFrame EncodeHello(const Hello& hello) {
  StackArena arena;
  v1::PeerMessage* message = arena.NewMessage();
  v1::Hello* out = message->mutable_hello();
  PutUuid(hello.who.cluster_id.value(), out->mutable_cluster_id());
  PutReplicaKey(hello.who.self, out->mutable_from());
  PutUuid(hello.who.incarnation.value(), out->mutable_incarnation());
  if (hello.intended > kNoNode) out->set_to(hello.intended.value());
  out->set_protocol_version(kPeerProtocolVersion);
  out->set_quorate_version(static_cast<uint32_t>(hello.who.quorate_version));
  out->set_host_version(static_cast<uint32_t>(hello.who.host_version));
  PeerFrame frame;
  Serialize(*message, &frame.head);
  return frame;
}

absl::StatusOr<Hello> DecodeHello(absl::string_view bytes) {
  // Far more than a hello needs; the peer isn't known yet, so nothing is parsed for it.
  constexpr size_t kHelloBytesMax = 1024;
  if (bytes.size() > kHelloBytesMax) return Malformed(absl::StrCat("a hello of ", bytes.size(), " bytes"));
  StackArena arena;
  v1::PeerMessage* message = arena.NewMessage();
  if (!message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
    return Malformed("protobuf can't parse it");
  if (message->body_case() != v1::PeerMessage::kHello)
    return Malformed("the first message on a stream must be a hello");
  const v1::Hello& in = message->hello();
  if (!in.has_cluster_id() || !in.has_from() || !in.has_incarnation() || !in.has_protocol_version()) {
    return Malformed("a hello without cluster_id, from, incarnation or protocol_version");
  }
  if (in.protocol_version() != kPeerProtocolVersion) {
    return Malformed(
        absl::StrCat("protocol version ", in.protocol_version(), "; this build speaks ", kPeerProtocolVersion));
  }
  Hello hello;
  hello.who.cluster_id = ClusterId(GetUuid(in.cluster_id()));
  hello.who.incarnation = IncarnationId(GetUuid(in.incarnation()));
  hello.who.quorate_version = static_cast<int16_t>(std::min<uint32_t>(in.quorate_version(), INT16_MAX));
  hello.who.host_version = static_cast<int32_t>(std::min<uint32_t>(in.host_version(), INT32_MAX));
  if (!GetReplicaKey(in.from(), &hello.who.self) || hello.who.self.id.value() < 0)
    return Malformed("a hello from no node");
  if (in.has_to()) {
    if (in.to() < 0) return Malformed("a hello to a negative node id");
    hello.intended = NodeId(in.to());
  }
  return hello;
}

absl::Status EncodeMessage(Message message, const StreamEnds& ends, PeerFrame* frame) {
  if (message.cluster_id != ends.local.cluster_id || message.from != ends.local.self ||
      message.from_incarnation != ends.local.incarnation) {
    return MakeError(Reason::kWrongReplica, Outcome::kNotApplied,
                     absl::StrCat("a message from ", message.from.ToString(), " can't be sent by ",
                                  ends.local.self.ToString(), ": it must bear the transport's own identity"));
  }
  if (absl::Status s = CheckFields(message); !s.ok()) return s;
  StackArena arena;
  v1::PeerMessage* out = arena.NewMessage();
  out->set_request_id(message.request_id);
  PutBody(message.body, out);
  if (message.request_incarnation != AskersIncarnation(ends.local, ends.remote, message.IsResponse())) {
    PutUuid(message.request_incarnation.value(), out->mutable_request_incarnation());
  }
  if (message.to != ends.remote.self) PutReplicaKey(message.to, out->mutable_to());
  if (message.standing.has_value()) PutStanding(*message.standing, out->mutable_standing());
  Serialize(*out, &frame->head);
  if (auto* fetch = std::get_if<FetchResponse>(&message.body)) frame->batches = std::move(fetch->batches);
  return CheckSize(frame->size());
}

absl::StatusOr<Message> DecodeMessage(const Bytes& bytes, const StreamEnds& ends) {
  return DecodeWith(bytes.view(), ends,
                    [&bytes](size_t position) { return bytes.Slice(position, bytes.size() - position); });
}

absl::StatusOr<Message> DecodeMessage(absl::string_view bytes, const StreamEnds& ends) {
  return DecodeWith(bytes, ends,
                    [bytes](size_t position) { return Bytes::FromString(std::string(bytes.substr(position))); });
}

std::string Flatten(const PeerFrame& frame) {
  std::string out(frame.head.data(), frame.head.size());
  out.reserve(frame.size());
  char prefix[kBatchPrefixBytesMax];
  for (const Batch& batch : frame.batches) {
    out.append(prefix, WriteBatchPrefix(batch.size(), prefix));
    out.append(batch.bytes().view().data(), batch.size());
  }
  return out;
}

}  // namespace quorate::transport
