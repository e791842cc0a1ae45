#include "processes/bounds/request_maker.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/batches/batch_builder.h"
#include "support/catch.h"
#include "transport/proto_weight.h"
#include "wire/all_messages.h"
#include "wire/frame.h"

namespace quorate::bounds {
namespace {

using Kind = wire::Type::Kind;

constexpr size_t kLongNameBytes = 30'000;

// Values that let requests get past their validation. Any other number is 0.
int64_t PlausibleNumber(absl::string_view field) {
  static const std::map<absl::string_view, int64_t> numbers = {{"Acks", 1},
                                                               {"CurrentLeaderEpoch", -1},
                                                               {"GenerationIdOrMemberEpoch", -1},
                                                               {"Iterations", 4096},
                                                               {"LastFetchedEpoch", -1},
                                                               {"MaxBytes", INT32_MAX},
                                                               {"Mechanism", 1},
                                                               {"NumPartitions", -1},
                                                               {"Operation", 3},
                                                               {"PartitionMaxBytes", INT32_MAX},
                                                               {"PatternTypeFilter", 1},
                                                               {"PermissionType", 3},
                                                               {"RebalanceTimeoutMs", 100},
                                                               {"ReplicaId", -1},
                                                               {"ReplicationFactor", -1},
                                                               {"ResourcePatternType", 3},
                                                               {"ResourceType", 2},
                                                               {"ResourceTypeFilter", 1},
                                                               {"ResponsePartitionLimit", INT32_MAX},
                                                               {"RetentionTimeMs", -1},
                                                               {"type", 2}};
  if (const auto found = numbers.find(field); found != numbers.end()) return found->second;
  return absl::EndsWithIgnoreCase(field, "TimeoutMs") ? 10'000 : 0;
}

std::string Repeated(std::string piece, size_t count) {
  const size_t bytes = piece.size() * count;
  piece.reserve(bytes);
  while (piece.size() < bytes) piece.append(piece, 0, std::min(piece.size(), bytes - piece.size()));
  return piece;
}

// Encodes while it walks the schema, because the decoded form of the largest requests takes gigabytes.
class KafkaMaker final : public wire::Fields {
 public:
  KafkaMaker(const wire::Api& api, int16_t version, const Uuid& topic_id, const Shape& shape)
      : Fields(version), api_(api), is_flexible_(api.IsFlexible(version)), topic_id_(topic_id), shape_(shape) {}

  MadeRequest Make(wire::Value request) {
    const std::string client_id(shape_.filling == Filling::kLongNames ? kLongNameBytes : 1, 'c');
    wire::BeginRequestFrame({&api_, version(), 1, client_id}, &out_);
    Put("", request, {});
    out_.PatchInt32(0, static_cast<int32_t>(out_.size() - wire::kFrameLengthBytes));
    return {std::string(out_.own()), std::move(fields_)};
  }

 private:
  void OnField(const char* name, wire::Value field, wire::Rule rule) override {
    const size_t outer = path_.size();
    path_.append("/").append(name);
    Put(name, field, rule);
    path_.resize(outer);
  }

  void Put(absl::string_view name, wire::Value value, wire::Rule rule) {
    switch (value.type->kind) {
      case Kind::kStruct:
        PassOver(value);
        return is_flexible_ ? out_.Uvarint(0) : void();
      case Kind::kNullable:
        return PutNullable(name, value, rule);
      case Kind::kArray:
        return PutList(name, value);
      case Kind::kString:
        return PutString(name, !rule.bytes);
      case Kind::kView:
      case Kind::kRecords: {
        wire::BatchBuilder builder({});
        builder.Add({.value = "v"});
        return PutBytes(builder.Build(), /*is_text=*/false);
      }
      case Kind::kUuid:
        out_.Int(topic_id_.high());
        return out_.Int(topic_id_.low() + serial_);
      case Kind::kBool:
        return out_.Int<int8_t>(absl::StartsWith(name, "Include") ? 1 : 0);
      default:
        const bool is_index = name == "Index" || (absl::StartsWith(name, "Partition") && name != "PartitionMaxBytes");
        const uint64_t number = is_index ? serial_ : static_cast<uint64_t>(PlausibleNumber(name));
        for (size_t i = value.type->size; i-- > 0;) out_.Int(static_cast<uint8_t>(number >> (8 * i)));
    }
  }

  // A null list asks for everything. The survey of the fields, which has no path, must see inside it.
  void PutNullable(absl::string_view name, wire::Value value, wire::Rule rule) {
    const Kind inner = value.type->element->kind;
    const bool is_needed = shape_.path.empty() || absl::StartsWith(shape_.path + "/", path_ + "/");
    if (!is_needed && version() >= rule.nullable_since) {
      if (inner == Kind::kArray) return PutLength(name == "TopicPartitions" ? 0 : -1, /*is_text=*/false);
      if (name == "TransactionalId" || name == "ServerAssignor") return PutLength(-1, /*is_text=*/true);
    }
    if (inner == Kind::kStruct) out_.Int<int8_t>(1);
    Put(name, value.Element(value.type->reset(value.address, 1), 0), rule);
  }

  void PutList(absl::string_view name, wire::Value list) {
    const bool grows = Visit(/*is_list=*/true);
    const wire::Value element = list.Element(list.type->reset(list.address, 1), 0);
    PutLength(grows ? static_cast<int64_t>(shape_.count) : 1, /*is_text=*/false);
    if (!grows) return Put(name, element, {});
    is_in_list_ = true;
    if (shape_.filling == Filling::kDistinct) {
      for (serial_ = 0; serial_ < shape_.count; ++serial_) Put(name, element, {});
    } else {
      const size_t begin = out_.size();
      Put(name, element, {});
      if (shape_.count > 1) out_.Bytes(Repeated(std::string(out_.own().substr(begin)), shape_.count - 1));
    }
    is_in_list_ = false;
    serial_ = 0;
  }

  void PutString(absl::string_view name, bool is_text) {
    std::string text = kName;
    // The group kName has a member. Requests that need a new or empty group get one of their own.
    if (name == "GroupId" && api_.key != wire::ApiKey::kOffsetFetch) text = std::string(api_.name);
    if (name == "MemberId" && api_.key != wire::ApiKey::kConsumerGroupHeartbeat) text = "";
    if (is_in_list_ && shape_.filling == Filling::kDistinct) text = absl::StrCat(100'000'000 + serial_);
    if (!is_in_list_ && shape_.filling == Filling::kLongNames && !text.empty()) text.resize(kLongNameBytes, 'x');
    if (!is_in_list_ && (is_flexible_ || !is_text) && Visit(/*is_list=*/false)) text.assign(shape_.count, 'x');
    PutBytes(text, is_text);
  }

  void PutBytes(absl::string_view bytes, bool is_text) {
    PutLength(static_cast<int64_t>(bytes.size()), is_text);
    out_.Bytes(bytes);
  }

  void PutLength(int64_t length, bool is_text) {
    if (is_flexible_) return out_.Uvarint(static_cast<uint32_t>(length + 1));
    is_text ? out_.Int(static_cast<int16_t>(length)) : out_.Int(static_cast<int32_t>(length));
  }

  // Returns whether the current field is the one to blow up.
  bool Visit(bool is_list) {
    const std::string path = is_list ? path_ : path_ + "/text";
    if (shape_.path.empty()) fields_.push_back({path, is_list});
    return path == shape_.path;
  }

  const wire::Api& api_;
  const bool is_flexible_;
  const Uuid topic_id_;
  const Shape& shape_;
  wire::Writer out_;
  std::vector<GrowingField> fields_;
  std::string path_;
  bool is_in_list_ = false;  // the one that is blown up
  uint64_t serial_ = 0;      // of its current element
};

// The elements of the list that is blown up are empty, so that as many as possible fit.
std::string MakeProto(const google::protobuf::Descriptor& type, const std::string& outer, const Shape& shape,
                      std::vector<GrowingField>* fields) {
  using Field = google::protobuf::FieldDescriptor;
  std::string message;
  for (int i = 0; i < type.field_count(); ++i) {
    const Field& field = *type.field(i);
    const std::string path = absl::StrCat(outer, "/", field.name());
    const bool is_string = field.cpp_type() == Field::CPPTYPE_STRING;
    if (field.is_repeated() || is_string) fields->push_back({path, field.is_repeated()});
    const bool grows = path == shape.path;
    const bool repeats = grows && field.is_repeated() && !field.is_packable();
    const auto key = static_cast<uint32_t>(field.number()) << 3;
    wire::Writer out;
    if (field.message_type() != nullptr || is_string || field.is_packable()) {
      std::string contents(grows ? shape.count : 1, kName[0]);
      if (field.message_type() != nullptr) contents = MakeProto(*field.message_type(), path, shape, fields);
      if (repeats) contents.clear();
      out.Uvarint(key | 2);
      out.Uvarint(static_cast<uint32_t>(contents.size()));
      out.Bytes(contents);
    } else if (field.type() == Field::TYPE_INT32 || field.type() == Field::TYPE_INT64) {
      out.Uvarint(key);
      out.Uvarint(static_cast<uint32_t>(PlausibleNumber(field.name())));
    }
    message += Repeated(out.TakeOwn(), repeats ? shape.count : 1);
  }
  return message;
}

}  // namespace

MadeRequest MakeKafkaRequest(const wire::Api& api, int16_t version, const Uuid& topic_id, const Shape& shape) {
  MadeRequest made;
  wire::AllCodecs().at(std::string(api.name)).with_request([&](wire::Value request) {
    made = KafkaMaker(api, version, topic_id, shape).Make(request);
  });
  return made;
}

MadeRequest MakeProtoRequest(const google::protobuf::Descriptor& type, const Shape& shape) {
  MadeRequest made;
  made.bytes = MakeProto(type, "", shape, &made.fields);
  return made;
}

uint64_t WeightOfFrame(const std::string& frame) {
  const auto decoded = wire::DecodeRequestFrame(absl::string_view(frame).substr(wire::kFrameLengthBytes));
  REQUIRE(decoded.ok());
  const wire::RequestHeader& header = decoded->header;
  MessageWeight weight(UINT64_MAX);
  wire::AllCodecs().at(std::string(header.api->name)).with_request([&](wire::Value request) {
    const wire::Weighing weighing{&weight, header.client_id->size()};
    REQUIRE(wire::DecodeInto(request, header.api->key, decoded->body, header.api_version, nullptr, weighing) ==
            absl::OkStatus());
  });
  return weight.bytes();
}

uint64_t WeightOfProto(const google::protobuf::Descriptor& type, const std::string& bytes) {
  MessageWeight weight(UINT64_MAX);
  REQUIRE(transport::WeighProto(bytes, type, &weight));
  return weight.bytes();
}

}  // namespace quorate::bounds
