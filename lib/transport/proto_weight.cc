#include "transport/proto_weight.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <cstdint>

namespace quorate::transport {
namespace {

// The low three bits of a field's key, by the specification of the encoding. The other values are groups or invalid.
enum class ProtoWireType : uint8_t { kVarint = 0, kFixed64 = 1, kLengthDelimited = 2, kFixed32 = 5 };

bool SkipNumber(ProtoWireType type, google::protobuf::io::CodedInputStream* in) {
  uint64_t ignored = 0;
  if (type == ProtoWireType::kVarint) return in->ReadVarint64(&ignored);
  return type == ProtoWireType::kFixed64 ? in->Skip(8) : type == ProtoWireType::kFixed32 && in->Skip(4);
}

// Weighs the contents of a length-delimited field. `field` is null if it is unknown.
bool WeighContents(absl::string_view bytes, const google::protobuf::FieldDescriptor* field, MessageWeight* weight) {
  if (field != nullptr && field->message_type() != nullptr) return WeighProto(bytes, *field->message_type(), weight);
  if (!weight->AddText(bytes.size())) return false;
  if (field == nullptr || !field->is_packable()) return true;
  const auto ends_varint = [](char byte) { return (byte & 0x80) == 0; };
  return weight->AddItems(static_cast<uint64_t>(std::count_if(bytes.begin(), bytes.end(), ends_varint)));
}

}  // namespace

bool WeighProto(absl::string_view bytes, const google::protobuf::Descriptor& type, MessageWeight* weight) {
  const int size = static_cast<int>(bytes.size());
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()), size);
  while (in.CurrentPosition() < size) {
    const uint32_t key = in.ReadTag();
    const auto number = static_cast<int>(key >> 3);
    if (number == 0) return false;
    // Every field counts, because protobuf also keeps unknown fields, and known ones of the wrong wire type.
    const auto wire_type = static_cast<ProtoWireType>(key & 7);
    const google::protobuf::FieldDescriptor* field = type.FindFieldByNumber(number);
    constexpr uint64_t kFieldBytes = 64;
    if (!(field != nullptr && field->is_repeated() ? weight->AddItems(1) : weight->AddBytes(kFieldBytes))) return false;
    if (wire_type != ProtoWireType::kLengthDelimited) {
      if (!SkipNumber(wire_type, &in)) return false;
      continue;
    }
    int length = 0;
    if (!in.ReadVarintSizeAsInt(&length)) return false;
    const auto begin = static_cast<size_t>(in.CurrentPosition());
    if (!in.Skip(length)) return false;
    if (!WeighContents(bytes.substr(begin, static_cast<size_t>(length)), field, weight)) return false;
  }
  return true;
}

}  // namespace quorate::transport
