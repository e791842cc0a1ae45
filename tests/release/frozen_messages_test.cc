// Applications serialise quorate/messages.h by hand. A new field or alternative would be lost in their codecs, and
// another type would stop them from compiling. So the messages stay as release 0.4 has them, and this file with them.
//
// New protocol data travel in the opaque bytes that exist. The only addition that is allowed is one opaque extension at
// the end of Message, to which a transport opts in.
#include <algorithm>
#include <type_traits>
#include <vector>

#include "quorate/messages.h"
#include "support/catch.h"

namespace quorate::frozen {
namespace {

template <typename Struct, typename... Fields>
concept TakesAnotherField = requires {
  Struct{Fields()..., {}};
};

// The struct has exactly these fields, with these types, in this order.
template <typename Struct, typename... Fields>
void CheckFields(std::type_identity_t<Fields> Struct::*... fields) {
  static_assert(!TakesAnotherField<Struct, Fields...>);
  static_assert(std::is_aggregate_v<Struct> && std::is_copy_assignable_v<Struct>);
  static_assert(std::is_trivially_copyable_v<Struct> == (std::is_trivially_copyable_v<Fields> && ...));
  const Struct value{Fields()...};
  CHECK(std::ranges::is_sorted(std::vector<const void*>{&(value.*fields)...}));
}

template <typename Type, size_t bytes>
constexpr bool kIsPlain = std::is_trivially_copyable_v<Type> && sizeof(Type) == bytes;

static_assert(TakesAnotherField<ProbeRequest, Epoch>, "the check must notice the field that 0.4 added");
static_assert(kIsPlain<NodeId, 4> && kIsPlain<Epoch, 4> && kIsPlain<Offset, 8>);
static_assert(kIsPlain<ClusterId, 16> && kIsPlain<DirectoryId, 16> && kIsPlain<IncarnationId, 16> &&
              kIsPlain<HistoryId, 16>);
static_assert(kIsPlain<PeerError, 1> && kIsPlain<VoterChange::Kind, 1>);
static_assert(
    std::is_same_v<MessageBody, std::variant<VoteRequest, VoteResponse, BeginEpochRequest, BeginEpochResponse,
                                             EndEpochRequest, EndEpochResponse, FetchRequest, FetchResponse,
                                             ReadRequest, ReadResponse, SnapshotRequest, SnapshotResponse, ProbeRequest,
                                             ProbeResponse, VoterChangeRequest, VoterChangeResponse>>);

// A new enumerator fails to compile here.
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"
int ReleasedNumber(PeerError error) {
  switch (error) {
    case PeerError::kNone:
      return 0;
    case PeerError::kNotLeader:
      return 1;
    case PeerError::kFencedEpoch:
      return 2;
    case PeerError::kUnknownEpoch:
      return 3;
    case PeerError::kWrongVoter:
      return 4;
    case PeerError::kWrongCluster:
      return 5;
    case PeerError::kInvalidRequest:
      return 6;
    case PeerError::kFencedReplica:
      return 7;
    case PeerError::kShuttingDown:
      return 8;
    case PeerError::kSnapshotNotFound:
      return 9;
    case PeerError::kPositionOutOfRange:
      return 10;
    case PeerError::kVoterChangeRefused:
      return 11;
  }
  return -1;
}

int ReleasedNumber(VoterChange::Kind kind) {
  switch (kind) {
    case VoterChange::Kind::kAdd:
      return 1;
    case VoterChange::Kind::kRemove:
      return 2;
    case VoterChange::Kind::kUpdate:
      return 3;
  }
  return -1;
}
#pragma GCC diagnostic pop

TEST_CASE("The messages have the fields of release 0.4") {
  CheckFields<ReplicaKey, NodeId, DirectoryId>(&ReplicaKey::id, &ReplicaKey::directory);
  CheckFields<LogPosition, Epoch, Offset>(&LogPosition::epoch, &LogPosition::end);
  CheckFields<Endpoint, std::string, std::string, uint16_t>(&Endpoint::listener, &Endpoint::host, &Endpoint::port);
  CheckFields<Voter, ReplicaKey, std::vector<Endpoint>, int16_t, int16_t>(
      &Voter::key, &Voter::endpoints, &Voter::kraft_version_min, &Voter::kraft_version_max);
  CheckFields<Standing, HistoryId, HistoryId, uint32_t, bool, bool, bool, bool, uint32_t>(
      &Standing::history, &Standing::founding, &Standing::initial_voters, &Standing::bound, &Standing::has_data,
      &Standing::blank, &Standing::heard_of_history, &Standing::fingerprint);
  CheckFields<VoterChange, VoterChange::Kind, Voter, bool>(&VoterChange::kind, &VoterChange::voter,
                                                           &VoterChange::automatic);
  CheckFields<LeaderInfo, NodeId, std::vector<Endpoint>>(&LeaderInfo::id, &LeaderInfo::endpoints);
  CheckFields<VoteRequest, Epoch, LogPosition, bool>(&VoteRequest::epoch, &VoteRequest::log_end,
                                                     &VoteRequest::pre_vote);
  CheckFields<VoteResponse, PeerError, Epoch, LeaderInfo, bool, bool>(&VoteResponse::error, &VoteResponse::epoch,
                                                                      &VoteResponse::leader, &VoteResponse::pre_vote,
                                                                      &VoteResponse::granted);
  CheckFields<BeginEpochRequest, Epoch, std::vector<Endpoint>>(&BeginEpochRequest::epoch,
                                                               &BeginEpochRequest::leader_endpoints);
  CheckFields<BeginEpochResponse, PeerError, Epoch, LeaderInfo>(&BeginEpochResponse::error, &BeginEpochResponse::epoch,
                                                                &BeginEpochResponse::leader);
  CheckFields<EndEpochRequest, Epoch, std::vector<ReplicaKey>>(&EndEpochRequest::epoch,
                                                               &EndEpochRequest::preferred_successors);
  CheckFields<EndEpochResponse, PeerError, Epoch, LeaderInfo>(&EndEpochResponse::error, &EndEpochResponse::epoch,
                                                              &EndEpochResponse::leader);
  CheckFields<FetchRequest, Epoch, uint64_t, Offset, Epoch, Offset, Offset, uint32_t, uint64_t, uint8_t, bool, bool>(
      &FetchRequest::epoch, &FetchRequest::session, &FetchRequest::fetch_offset, &FetchRequest::last_fetched_epoch,
      &FetchRequest::durable_end, &FetchRequest::high_watermark, &FetchRequest::credit_bytes, &FetchRequest::read_round,
      &FetchRequest::priority, &FetchRequest::repair, &FetchRequest::busy);
  CheckFields<FetchResponse, PeerError, Epoch, LeaderInfo, uint64_t, Offset, Offset, std::optional<LogPosition>,
              std::optional<LogPosition>, uint64_t, std::vector<Batch>>(
      &FetchResponse::error, &FetchResponse::epoch, &FetchResponse::leader, &FetchResponse::session,
      &FetchResponse::base_offset, &FetchResponse::high_watermark, &FetchResponse::diverging, &FetchResponse::snapshot,
      &FetchResponse::read_round, &FetchResponse::batches);
  CheckFields<ReadRequest, Epoch, uint64_t>(&ReadRequest::epoch, &ReadRequest::read_id);
  CheckFields<ReadResponse, PeerError, Epoch, LeaderInfo, uint64_t, Offset>(
      &ReadResponse::error, &ReadResponse::epoch, &ReadResponse::leader, &ReadResponse::read_id,
      &ReadResponse::read_offset);
  CheckFields<SnapshotRequest, Epoch, LogPosition, uint64_t, uint32_t, uint64_t>(
      &SnapshotRequest::epoch, &SnapshotRequest::snapshot, &SnapshotRequest::position, &SnapshotRequest::bytes_max,
      &SnapshotRequest::digest);
  CheckFields<SnapshotResponse, PeerError, Epoch, LeaderInfo, LogPosition, uint64_t, uint64_t, uint64_t, uint32_t,
              Bytes>(&SnapshotResponse::error, &SnapshotResponse::epoch, &SnapshotResponse::leader,
                     &SnapshotResponse::snapshot, &SnapshotResponse::position, &SnapshotResponse::total,
                     &SnapshotResponse::digest, &SnapshotResponse::data_crc, &SnapshotResponse::data);
  CheckFields<ProbeRequest, Epoch, Bytes>(&ProbeRequest::epoch, &ProbeRequest::repair);
  CheckFields<ProbeResponse, PeerError, Epoch, LeaderInfo, int16_t, int16_t, Bytes>(
      &ProbeResponse::error, &ProbeResponse::epoch, &ProbeResponse::leader, &ProbeResponse::kraft_version_min,
      &ProbeResponse::kraft_version_max, &ProbeResponse::repair);
  CheckFields<VoterChangeRequest, Epoch, VoterChange>(&VoterChangeRequest::epoch, &VoterChangeRequest::change);
  CheckFields<VoterChangeResponse, PeerError, Epoch, LeaderInfo, std::string>(
      &VoterChangeResponse::error, &VoterChangeResponse::epoch, &VoterChangeResponse::leader,
      &VoterChangeResponse::message);
  CheckFields<Message, ClusterId, ReplicaKey, IncarnationId, ReplicaKey, IncarnationId, uint64_t, MessageBody,
              std::optional<Standing>>(&Message::cluster_id, &Message::from, &Message::from_incarnation, &Message::to,
                                       &Message::request_incarnation, &Message::request_id, &Message::body,
                                       &Message::standing);
}

TEST_CASE("The messages' enumerators have the numbers of release 0.4") {
  for (int number = 0; number <= 11; ++number) CHECK(ReleasedNumber(static_cast<PeerError>(number)) == number);
  for (int number = 1; number <= 3; ++number) CHECK(ReleasedNumber(static_cast<VoterChange::Kind>(number)) == number);
}

}  // namespace
}  // namespace quorate::frozen
