#include "cluster/requests/strict_parse.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/unknown_field_set.h>

#include <vector>

#include "absl/strings/str_cat.h"
#include "base/memory_budget.h"
#include "base/utf8.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "transport/proto_weight.h"

namespace quorate::requests {
namespace {

// Our messages are three deep.
constexpr int kNestingMax = 8;

// The number of an unknown field anywhere in `message`, or 0.
int FindUnknownField(const google::protobuf::Message& message) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  if (const auto& unknown = reflection.GetUnknownFields(message); !unknown.empty()) return unknown.field(0).number();
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  for (const google::protobuf::FieldDescriptor* field : fields) {
    if (field->cpp_type() != google::protobuf::FieldDescriptor::CPPTYPE_MESSAGE) continue;
    const int count = field->is_repeated() ? reflection.FieldSize(message, field) : 1;
    for (int i = 0; i < count; ++i) {
      const int found = FindUnknownField(field->is_repeated() ? reflection.GetRepeatedMessage(message, field, i)
                                                              : reflection.GetMessage(message, field));
      if (found != 0) return found;
    }
  }
  return 0;
}

// Whether a string field anywhere in `message` isn't UTF-8. A failed parse leaves the offending string in the message.
bool HasInvalidText(const google::protobuf::Message& message) {
  using google::protobuf::FieldDescriptor;
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  std::vector<const FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  for (const FieldDescriptor* field : fields) {
    const bool is_list = field->is_repeated();
    for (int i = 0; i < (is_list ? reflection.FieldSize(message, field) : 1); ++i) {
      if (field->type() == FieldDescriptor::TYPE_STRING &&
          !IsUtf8(is_list ? reflection.GetRepeatedString(message, field, i) : reflection.GetString(message, field))) {
        return true;
      }
      if (field->type() == FieldDescriptor::TYPE_MESSAGE &&
          HasInvalidText(is_list ? reflection.GetRepeatedMessage(message, field, i)
                                 : reflection.GetMessage(message, field))) {
        return true;
      }
    }
  }
  return false;
}

absl::Status Refuse(const google::protobuf::Message& message, absl::string_view what) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   absl::StrCat("the message is no valid ", message.GetTypeName(), ": ", what));
}

}  // namespace

absl::Status ParseResponse(absl::string_view bytes, google::protobuf::Message* message) {
  if (bytes.size() > limits::kRpcMessageBytesMax) {
    return Refuse(*message,
                  absl::StrCat(bytes.size(), " bytes are more than the limit of ", limits::kRpcMessageBytesMax));
  }
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(bytes.data()),
                                               static_cast<int>(bytes.size()));
  input.SetRecursionLimit(kNestingMax);
  if (!message->ParseFromCodedStream(&input) || !input.ConsumedEntireMessage()) {
    return Refuse(*message, HasInvalidText(*message) ? "a name or value in it isn't UTF-8" : "it can't be parsed");
  }
  return absl::OkStatus();
}

absl::Status ParseStrictly(absl::string_view bytes, google::protobuf::Message* message) {
  MessageWeight weight(MemoryBudget::OfProcess().one_message());
  if (bytes.size() <= limits::kRpcMessageBytesMax &&
      !transport::WeighProto(bytes, *message->GetDescriptor(), &weight)) {
    return Refuse(*message, weight.fits() ? "it can't be parsed" : weight.Objection());
  }
  if (absl::Status parsed = ParseResponse(bytes, message); !parsed.ok()) return parsed;
  if (const int number = FindUnknownField(*message); number != 0) {
    return Refuse(*message, absl::StrCat("this version doesn't know field ", number));
  }
  return absl::OkStatus();
}

}  // namespace quorate::requests
