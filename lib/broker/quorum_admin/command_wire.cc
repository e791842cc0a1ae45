#include "broker/quorum_admin/command_wire.h"

#include <algorithm>

#include "base/little_endian.h"
#include "quorate/status.h"
#include "quorum/context/side_link.h"

namespace quorate::commands {
namespace {

using quorum::PutSized;

std::string TakeText(ByteReader* in) { return std::string(quorum::TakeSized(in)); }
bool TakeFlag(ByteReader* in) { return in->Take<uint8_t>() != 0; }
void PutFlag(bool flag, std::string* out) { AppendLittleEndian(static_cast<uint8_t>(flag), out); }

void PutId(const Uuid& id, std::string* out) {
  AppendLittleEndian(id.high(), out);
  AppendLittleEndian(id.low(), out);
}

Uuid TakeId(ByteReader* in) {
  const auto high = in->Take<uint64_t>();
  return {high, in->Take<uint64_t>()};
}

template <typename Item, typename Put>
void PutAll(const std::vector<Item>& items, Put put, std::string* out) {
  AppendLittleEndian(static_cast<uint32_t>(items.size()), out);
  for (const Item& item : items) put(item, out);
}

// Each item takes bytes, so a wrong count ends with the buffer.
template <typename Take>
auto TakeAll(ByteReader* in, Take take) {
  std::vector<decltype(take(in))> items;
  for (auto count = in->Take<uint32_t>(); count > 0 && in->ok(); --count) items.push_back(take(in));
  return items;
}

void PutKey(const ReplicaKey& key, std::string* out) {
  AppendLittleEndian(key.id.value(), out);
  PutId(key.directory.value(), out);
}

ReplicaKey TakeKey(ByteReader* in) { return {NodeId(in->Take<int32_t>()), DirectoryId(TakeId(in))}; }

void PutEndpoint(const Endpoint& endpoint, std::string* out) {
  PutSized(endpoint.listener, out);
  PutSized(endpoint.host, out);
  AppendLittleEndian(endpoint.port, out);
}

Endpoint TakeEndpoint(ByteReader* in) { return {TakeText(in), TakeText(in), in->Take<uint16_t>()}; }

void PutVoter(const Voter& voter, std::string* out) {
  PutKey(voter.key, out);
  PutAll(voter.endpoints, PutEndpoint, out);
}

Voter TakeVoter(ByteReader* in) { return {TakeKey(in), TakeAll(in, TakeEndpoint)}; }

void PutProblem(const HealthProblem& problem, std::string* out) {
  PutSized(problem.kind, out);
  PutSized(problem.message, out);
  PutSized(problem.remedy, out);
  AppendLittleEndian(static_cast<uint8_t>(problem.severity), out);
}

HealthProblem TakeProblem(ByteReader* in) {
  return {TakeText(in), TakeText(in), TakeText(in),
          std::min(static_cast<HealthSeverity>(in->Take<uint8_t>()), HealthSeverity::kError)};
}

void PutList(const MemberList& list, std::string* out) {
  PutId(list.group.value(), out);
  AppendLittleEndian(list.generation, out);
  AppendLittleEndian(list.source.value(), out);
  AppendLittleEndian(list.leader.value(), out);
  PutAll(list.voters, PutVoter, out);
  PutAll(list.observers, PutKey, out);
}

MemberList TakeList(ByteReader* in) {
  return {ClusterId(TakeId(in)),       in->Take<uint32_t>(),   NodeId(in->Take<int32_t>()),
          NodeId(in->Take<int32_t>()), TakeAll(in, TakeVoter), TakeAll(in, TakeKey)};
}

absl::Status CutShort() { return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a command is cut short"); }

}  // namespace

std::string Encode(const Request& request) {
  std::string out;
  PutId(request.group.value(), &out);
  AppendLittleEndian(request.generation, &out);
  PutFlag(request.lists_following, &out);
  PutFlag(request.dry_run, &out);
  AppendLittleEndian(request.backup, &out);
  AppendLittleEndian(request.position, &out);
  PutAll(request.voters, PutVoter, &out);
  return out;
}

absl::StatusOr<Request> DecodeRequest(absl::string_view bytes) {
  ByteReader in(bytes);
  Request request{ClusterId(TakeId(&in)), in.Take<uint32_t>(), TakeFlag(&in),          TakeFlag(&in),
                  in.Take<uint64_t>(),    in.Take<uint64_t>(), TakeAll(&in, TakeVoter)};
  if (!in.ok()) return CutShort();
  return request;
}

std::string Encode(const Response& response) {
  std::string out;
  AppendLittleEndian(response.id.value(), &out);
  PutFlag(response.is_host, &out);
  PutFlag(response.has_more, &out);
  AppendLittleEndian(response.backup, &out);
  PutAll(response.problems, PutProblem, &out);
  PutAll(response.lists, PutList, &out);
  PutSized(response.part.state, &out);
  PutSized(response.part.manifest.value_or(""), &out);
  return out;
}

absl::StatusOr<Response> DecodeResponse(absl::string_view bytes) {
  ByteReader in(bytes);
  Response response{NodeId(in.Take<int32_t>()), TakeFlag(&in),          TakeFlag(&in),  in.Take<uint64_t>(),
                    TakeAll(&in, TakeProblem),  TakeAll(&in, TakeList), {TakeText(&in)}};
  if (std::string manifest = TakeText(&in); !manifest.empty()) response.part.manifest = std::move(manifest);
  if (!in.ok()) return CutShort();
  return response;
}

}  // namespace quorate::commands
