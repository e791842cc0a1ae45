#include "cluster/requests/admin_wire.h"

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"

namespace quorate::requests {

void ToWire(const absl::Status& status, v1::ErrorInfo* out) {
  const int16_t kafka = KafkaErrorOf(status);
  out->set_kafka_code(kafka);
  const absl::string_view name = kafka != 0 ? KafkaErrorName(kafka) : ToString(ReasonOf(status));
  out->set_name(name.data(), name.size());
  out->set_message(std::string(status.message()));
  out->set_status(EncodeStatus(status));
}

absl::Status FromWire(const v1::ErrorInfo& error) {
  absl::Status status = DecodeStatus(error.status());
  // If the encoded status is missing or decodes as OK, still report an error.
  return status.ok() ? MakeError(Reason::kCorruption, Outcome::kUnknown, error.message()) : status;
}

absl::StatusOr<TopicId> TopicIdFromWire(const v1::TopicOutcome& topic) {
  if (topic.topic_id().empty()) return TopicId();
  absl::StatusOr<Uuid> id = Uuid::Parse(topic.topic_id());
  if (!id.ok()) return id.status();
  return TopicId(*id);
}

// Fails the whole request, but only for an extremely long name: more than four times limits::kTopicNameBytesMax. A
// later check enforces the exact limit, and fails only the item whose name is too long.
absl::Status CheckName(const std::string& name, absl::string_view what) {
  constexpr size_t kMax = limits::kTopicNameBytesMax * 4;
  if (name.size() <= kMax) return absl::OkStatus();
  return Invalid(
      absl::StrCat(what, " has ", name.size(), " bytes: at most ", limits::kTopicNameBytesMax, " are allowed"));
}

absl::Status CheckTopicCount(int count) {
  constexpr int kMax = static_cast<int>(limits::kRecordsPerOperationMax);
  if (count <= kMax) return absl::OkStatus();
  return Invalid(absl::StrCat("one request names at most ", kMax, " topics, not ", count));
}

}  // namespace quorate::requests
