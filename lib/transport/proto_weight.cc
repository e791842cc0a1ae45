#include "transport/proto_weight.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <cstdint>

namespace quorate::transport {
namespace {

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
  using Format = google::protobuf::internal::WireFormatLite;
  const int size = static_cast<int>(bytes.size());
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()), size);
  while (in.CurrentPosition() < size) {
    const uint32_t key = in.ReadTag();
    // Every field counts, because protobuf also keeps unknown fields, and known ones of the wrong wire type.
    const Format::WireType wire_type = Format::GetTagWireType(key);
    const google::protobuf::FieldDescriptor* field = type.FindFieldByNumber(Format::GetTagFieldNumber(key));
    constexpr uint64_t kFieldBytes = 64;
    if (!(field != nullptr && field->is_repeated() ? weight->AddItems(1) : weight->AddBytes(kFieldBytes))) return false;
    if (wire_type != Format::WIRETYPE_LENGTH_DELIMITED) {
      if (wire_type == Format::WIRETYPE_START_GROUP || !Format::SkipField(&in, key)) return false;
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
