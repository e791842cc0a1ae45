#include "multiraft/links/bundle.h"

#include <utility>

#include "multiraft/log/log_entries.h"
#include "quorate/limits.h"
#include "transport/admission.h"

namespace quorate::multiraft {
namespace {

constexpr uint8_t kBundleVersion = 1;
constexpr size_t kEnvelopeBytes = 63;

// Writes fields one after the other.
class FieldWriter {
 public:
  explicit FieldWriter(char* at) : at_(at) {}
  template <typename T>
  void Put(T value) {
    WriteLittleEndian(value, std::exchange(at_, at_ + sizeof(T)));
  }
  void Put(const Uuid& id) {
    Put(id.high());
    Put(id.low());
  }

 private:
  char* at_;
};

}  // namespace

size_t Parcel::size() const { return kEnvelopeBytes + contents.size(); }

Message WrapBundle(const TransportIdentity& from, NodeId to, std::string bundle) {
  return {.cluster_id = from.cluster_id,
          .from = from.self,
          .from_incarnation = from.incarnation,
          .to = {to},
          .request_incarnation = from.incarnation,
          .body = HostBundle{Bytes::FromString(std::move(bundle))}};
}

std::optional<Bundle> BundleIn(const Message& message) {
  const auto* const body = std::get_if<HostBundle>(&message.body);
  if (body == nullptr) return std::nullopt;
  const absl::string_view bytes = body->bytes.view();
  ByteReader in(bytes);
  const std::optional<BundleHeader> header = TakeBundleHeader(&in);
  if (!header.has_value()) return std::nullopt;
  return Bundle{message.from.id, message.from_incarnation, *header, bytes.substr(BundleHeader::kBytes)};
}

void WriteBundleHeader(const BundleHeader& header, char* out) {
  FieldWriter fields(out);
  fields.Put(kBundleVersion);
  fields.Put(header.sequence);
  fields.Put(header.hears.value());
  fields.Put(header.received);
  fields.Put(header.losses);
  fields.Put(header.leaders);
  fields.Put(static_cast<uint8_t>(header.draining));
}

std::optional<BundleHeader> TakeBundleHeader(ByteReader* in) {
  if (in->Take<uint8_t>() != kBundleVersion) return std::nullopt;
  BundleHeader header{.sequence = in->Take<uint64_t>()};
  header.hears = TakeUuid<IncarnationId>(in);
  header.received = in->Take<uint64_t>();
  header.losses = in->Take<uint32_t>();
  header.leaders = in->Take<uint32_t>();
  header.draining = in->Take<uint8_t>() != 0;
  return in->ok() ? std::make_optional(header) : std::nullopt;
}

void AppendParcel(const Parcel& parcel, std::string* bundle) {
  const Envelope& envelope = parcel.envelope;
  char head[kEnvelopeBytes];
  FieldWriter fields(head);
  fields.Put(static_cast<uint8_t>(envelope.kind));
  fields.Put(envelope.sender.cluster_id.value());
  fields.Put(envelope.generation);
  fields.Put(envelope.sender.self.directory.value());
  fields.Put(envelope.sender.incarnation.value());
  fields.Put(envelope.sender.quorate_version);
  fields.Put(envelope.sender.host_version);
  fields.Put(static_cast<uint32_t>(parcel.contents.size()));
  bundle->append(head, sizeof(head)).append(parcel.contents.head.data(), parcel.contents.head.size());
  for (const Batch& batch : parcel.contents.batches) {
    bundle->append(head, transport::WriteBatchPrefix(batch.size(), head));
    bundle->append(batch.bytes().view().data(), batch.size());
  }
}

std::optional<Envelope> TakeEnvelope(ByteReader* in, NodeId from, absl::string_view* contents) {
  Envelope envelope{.kind = static_cast<EnvelopeKind>(in->Take<uint8_t>())};
  envelope.sender.cluster_id = TakeUuid<ClusterId>(in);
  envelope.generation = in->Take<uint32_t>();
  envelope.sender.self = {from, TakeUuid<DirectoryId>(in)};
  envelope.sender.incarnation = TakeUuid<IncarnationId>(in);
  envelope.sender.quorate_version = in->Take<int16_t>();
  envelope.sender.host_version = in->Take<int32_t>();
  *contents = in->TakeString<uint32_t>(limits::kPeerMessageBytesMax);
  return in->ok() ? std::make_optional(envelope) : std::nullopt;
}

// The envelope names only the sender. So both sides leave the other end empty, and the codec spells the addressee out.
absl::StatusOr<Parcel> PackMessage(Message message, const TransportIdentity& sender, uint32_t generation) {
  Parcel parcel{{EnvelopeKind::kMessage, generation, sender}};
  const absl::Status encoded = transport::EncodeMessage(std::move(message), {sender, {}}, &parcel.contents);
  if (!encoded.ok()) return encoded;
  return parcel;
}

absl::StatusOr<Message> UnpackMessage(const Envelope& envelope, absl::string_view contents) {
  return transport::DecodeMessage(contents, {{}, envelope.sender});
}

Parcel PackAddress(const Endpoint& address) {
  std::string bytes;
  AppendLittleEndian(address.port, &bytes);
  for (const std::string* name : {&address.listener, &address.host}) {
    AppendLittleEndian(static_cast<uint8_t>(name->size()), &bytes);
    bytes += *name;
  }
  Parcel parcel{{.kind = EnvelopeKind::kAddress}};
  parcel.contents.head.assign(bytes.begin(), bytes.end());
  return parcel;
}

std::optional<Endpoint> UnpackAddress(absl::string_view contents) {
  ByteReader in(contents);
  Endpoint address{.port = in.Take<uint16_t>()};
  address.listener = std::string(in.TakeString<uint8_t>(limits::kListenerNameBytesMax));
  address.host = std::string(in.TakeString<uint8_t>(limits::kHostNameBytesMax));
  return in.ok() && transport::CheckEndpoint(address).ok() ? std::make_optional(address) : std::nullopt;
}

Parcel PackReplicaNote(const Envelope& envelope, const ReplicaNote& note) {
  std::string bytes;
  AppendUuid(note.history, &bytes);
  AppendLittleEndian<int32_t>(note.epoch.value(), &bytes);
  AppendLittleEndian<int64_t>(note.applied_end.value(), &bytes);
  Parcel parcel{envelope};
  parcel.contents.head.assign(bytes.begin(), bytes.end());
  return parcel;
}

std::optional<ReplicaNote> UnpackReplicaNote(absl::string_view contents) {
  ByteReader in(contents);
  const ReplicaNote note{TakeUuid<HistoryId>(&in), Epoch(in.Take<int32_t>()), Offset(in.Take<int64_t>())};
  return in.ok() ? std::make_optional(note) : std::nullopt;
}

Parcel PackSessionCheck(const Envelope& envelope, const raft::SessionCheck& check) {
  Parcel parcel{envelope};
  parcel.contents.head.resize(sizeof(Uuid) + sizeof(check.session) + sizeof(check.round));
  FieldWriter fields(parcel.contents.head.data());
  fields.Put(check.process.value());
  fields.Put(check.session);
  fields.Put(check.round);
  return parcel;
}

std::optional<raft::SessionCheck> UnpackSessionCheck(const Envelope& envelope, absl::string_view contents) {
  ByteReader in(contents);
  const raft::SessionCheck check{envelope.sender.self.id, TakeUuid<IncarnationId>(&in), in.Take<uint64_t>(),
                                 in.Take<uint64_t>()};
  return in.ok() && check.session != 0 ? std::make_optional(check) : std::nullopt;
}

}  // namespace quorate::multiraft
