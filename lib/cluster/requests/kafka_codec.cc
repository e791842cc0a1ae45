#include "cluster/requests/kafka_codec.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/memory_budget.h"
#include "base/request_bounds.h"
#include "cluster/requests/methods.h"
#include "quorate/status.h"
#include "wire/codec.h"

namespace quorate::requests {
namespace {

wire::Writer KeyAndVersion(wire::ApiKey key, int16_t version) {
  wire::Writer out;
  out.Int(static_cast<int16_t>(key));
  out.Int(version);
  return out;
}

}  // namespace

std::string KafkaCodec::Method() const { return absl::StrCat("/quorate.v1.Kafka/", wire::ApiOf(key_).name); }

std::string KafkaCodec::Encode(const void* request) const {
  wire::Writer out = KeyAndVersion(key_, version_);
  wire::WriteFields(RequestValue(request), version_, wire::ApiOf(key_).IsFlexible(version_), &out);
  return wire::Join(out.Finish());
}

absl::StatusOr<AnyRequest> KafkaCodec::Decode(absl::string_view bytes, bool* forwarded) const {
  const auto refuse = [this](absl::string_view why) {
    return MakeError(
        Reason::kInvalidArgument, Outcome::kNotApplied,
        absl::StrCat("the message is no valid ", wire::ApiOf(key_).name, " request of version ", version_, ": ", why));
  };
  absl::string_view body = bytes;
  if (!absl::ConsumePrefix(&body, KeyAndVersion(key_, version_).own())) return refuse("it has another key or version");
  const std::shared_ptr<void> request = NewRequest();
  MessageWeight weight(MemoryBudget::OfProcess().one_message());
  const absl::Status read = wire::DecodeInto(RequestValue(request.get()), key_, body, version_, nullptr, {&weight});
  if (!read.ok()) return refuse(read.message());
  // Kafka's decoder skips unknown tagged fields and trailing bytes, so the sender would wrongly believe that they had
  // taken effect (F-P12). Nodes encode a message in only one way, so encoding it again reveals both.
  std::string known = Encode(request.get());
  *forwarded = bytes != known;
  if (*forwarded) MarkForwarded(&known);
  if (bytes != known) return refuse("this version doesn't know all of its fields");
  return request;
}

std::string KafkaCodec::EncodeResponse(const void* response, const void* /*request*/) const {
  wire::Writer out;
  out.CutLongStrings();
  wire::WriteFields(ResponseValue(response), version_, wire::ApiOf(key_).IsFlexible(version_), &out);
  return wire::Join(out.Finish());
}

absl::StatusOr<AnyResponse> KafkaCodec::DecodeResponse(absl::string_view bytes) const {
  const AnyResponse response = NewResponse();
  const absl::Status read = wire::DecodeInto(ResponseValue(response.get()), key_, bytes, version_, nullptr);
  if (read.ok()) return response;
  return MakeError(Reason::kCorruption, Outcome::kUnknown,
                   absl::StrCat("the controller's response is malformed: ", read.message()));
}

}  // namespace quorate::requests
