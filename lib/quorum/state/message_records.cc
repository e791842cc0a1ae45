#include "quorum/state/message_records.h"

#include <utility>

namespace quorate::quorum {
namespace message_fields {

void Put(absl::string_view text, std::string* out) {
  PutCount(text.size(), out);
  out->append(text.data(), text.size());
}

void Put(const Uuid& id, std::string* out) {
  AppendLittleEndian(id.high(), out);
  AppendLittleEndian(id.low(), out);
}

void Put(StreamPosition position, std::string* out) {
  AppendLittleEndian(position.count, out);
  AppendLittleEndian(position.checksum, out);
}

void PutCount(size_t count, std::string* out) { AppendLittleEndian(static_cast<uint32_t>(count), out); }

namespace {

void PutRecord(const Delivery& delivery, std::string* out) {
  Put(delivery.target, out);
  PutCount(delivery.runs.size(), out);
  for (const Delivery::Run& run : delivery.runs) {
    Put(run.topic, out);
    Put(run.topic_id, out);
    Put(run.origin, out);
    AppendLittleEndian(run.partition, out);
    Put(run.from, out);
    Put(run.to, out);
  }
  Put(delivery.rejection, out);
  Put(delivery.rejected, out);
}

void PutRecord(const Binding& binding, std::string* out) {
  Put(binding.topic, out);
  Put(binding.previous, out);
  Put(binding.id, out);
  AppendLittleEndian(binding.partitions, out);
  AppendLittleEndian(static_cast<uint8_t>(binding.is_restored), out);
}

void PutRecord(const DeliveryReport& report, std::string* out) {
  PutCount(report.entries.size(), out);
  for (const DeliveryReport::Entry& entry : report.entries) {
    Put(entry.stream.topic, out);
    Put(entry.stream.topic_id, out);
    AppendLittleEndian(entry.stream.partition, out);
    AppendLittleEndian(static_cast<uint8_t>(entry.kind), out);
    Put(entry.position, out);
    Put(entry.cause, out);
  }
}

void PutRecord(const DeliveryPause& pause, std::string* out) {
  AppendLittleEndian(static_cast<uint8_t>(pause.step), out);
  AppendLittleEndian(pause.token, out);
  Put(pause.own_id, out);
}

void PutRecord(const LetterDrop& drop, std::string* out) { AppendLittleEndian(drop.number, out); }

void PutRecord(const LetterRepeat& repeat, std::string* out) {
  AppendLittleEndian(repeat.number, out);
  Put(repeat.sender, out);
  Put(repeat.rejection, out);
}

void PutRecord(const ConflictWaiver& /*waiver*/, std::string* /*out*/) {}

std::optional<MessageRecord> TakeDelivery(ByteReader* in, size_t followers) {
  Delivery delivery{TakeId(in)};
  TakeEach(in, [&] {
    delivery.runs.push_back(
        {TakeText(in), TakeId(in), TakeId(in), in->Take<int32_t>(), TakeStreamPosition(in), TakeStreamPosition(in)});
  });
  delivery.rejection = TakeText(in);
  delivery.rejected = TakeText(in);
  if (!delivery.rejection.empty() && followers++ != 0) return std::nullopt;
  for (const Delivery::Run& run : delivery.runs) {
    if (run.topic.empty() || run.to.count <= run.from.count || run.to.count - run.from.count > followers)
      return std::nullopt;
    followers -= run.to.count - run.from.count;
  }
  if (followers != 0) return std::nullopt;
  return delivery;
}

std::optional<MessageRecord> TakeReport(ByteReader* in) {
  DeliveryReport report;
  bool is_known = true;
  TakeEach(in, [&] {
    report.entries.push_back({{TakeText(in), TakeId(in), in->Take<int32_t>()},
                              static_cast<DeliveryReport::Kind>(in->Take<uint8_t>()),
                              TakeStreamPosition(in),
                              TakeText(in)});
    is_known = is_known && report.entries.back().kind <= DeliveryReport::Kind::kRejected;
  });
  if (!is_known) return std::nullopt;
  return report;
}

// The tag is the record's index in MessageRecord.
std::optional<MessageRecord> TakeRecord(ByteReader* in, size_t followers) {
  const auto tag = in->Take<uint8_t>();
  if (tag == 0) return TakeDelivery(in, followers);
  if (tag == 5) {
    const LetterRepeat repeat{in->Take<uint64_t>(), TakeText(in), TakeText(in)};
    if (followers != (!repeat.sender.empty() && repeat.rejection.empty() ? 1 : 0)) return std::nullopt;
    return repeat;
  }
  if (followers != 0) return std::nullopt;
  if (tag == 1) {
    const Binding binding{TakeText(in), TakeId(in), TakeId(in), in->Take<int32_t>(), in->Take<uint8_t>() != 0};
    if (binding.partitions >= 0 && binding.id != Uuid()) return binding;
  }
  if (tag == 2) return TakeReport(in);
  if (tag == 3) {
    const DeliveryPause pause{static_cast<DeliveryPause::Step>(in->Take<uint8_t>()), in->Take<uint64_t>(), TakeId(in)};
    if (pause.step <= DeliveryPause::Step::kEnd) return pause;
  }
  if (tag == 4) return LetterDrop{in->Take<uint64_t>()};
  if (tag == 6) return ConflictWaiver();
  return std::nullopt;
}

}  // namespace
}  // namespace message_fields

std::string EncodeMessageRecord(const MessageRecord& record) {
  std::string out(1, static_cast<char>(record.index()));
  std::visit([&out](const auto& known) { message_fields::PutRecord(known, &out); }, record);
  return out;
}

std::optional<MessageRecord> DecodeMessageRecord(absl::string_view bytes, size_t followers) {
  ByteReader in(bytes);
  std::optional<MessageRecord> record = message_fields::TakeRecord(&in, followers);
  if (!in.AtEnd()) record.reset();
  return record;
}

Proposal ProposalOfMessageRecord(const MessageRecord& record) {
  Proposal proposal{.records = {EncodeMessageRecord(record)}, .id = ProposalId{kMessageSession}};
  proposal.frees_space = !std::holds_alternative<Delivery>(record) && !std::holds_alternative<LetterRepeat>(record);
  return proposal;
}

std::string EncodeReceipt(const Receipt& receipt) {
  std::string out;
  message_fields::PutCount(receipt.positions.size(), &out);
  for (const StreamPosition position : receipt.positions) message_fields::Put(position, &out);
  message_fields::Put(receipt.rejection, &out);
  return out;
}

std::optional<Receipt> DecodeReceipt(absl::string_view bytes) {
  ByteReader in(bytes);
  Receipt receipt;
  message_fields::TakeEach(&in, [&] { receipt.positions.push_back(message_fields::TakeStreamPosition(&in)); });
  receipt.rejection = std::string(message_fields::TakeText(&in));
  if (!in.AtEnd()) return std::nullopt;
  return receipt;
}

}  // namespace quorate::quorum
