#include "wire/records.h"

namespace quorate::wire {
namespace {

// Reads a key, a value or a header's value: a length, -1 for null, and then the bytes.
std::optional<absl::string_view> TakeNullable(Reader* in) {
  const int64_t length = in->ZigZag();
  if (length < -1) in->Fail();
  if (length < 0) return std::nullopt;
  return in->Bytes(static_cast<size_t>(length));
}

}  // namespace

std::optional<RecordView> RecordReader::Next() {
  if (!in_.ok() || in_.rest().empty()) return std::nullopt;
  const int64_t length = in_.ZigZag();
  if (length < 0) in_.Fail();
  Reader body(in_.Bytes(static_cast<size_t>(length)));
  RecordView record;
  body.Int<int8_t>();  // attributes, of which none are defined
  record.timestamp_delta = body.ZigZag();
  const int64_t offset_delta = body.ZigZag();
  record.key = TakeNullable(&body);
  record.value = TakeNullable(&body);
  const int64_t headers = body.ZigZag();
  // A header has two bytes at least.
  if (offset_delta != static_cast<int32_t>(offset_delta) || headers < 0 ||
      static_cast<uint64_t>(headers) > body.rest().size() / 2) {
    body.Fail();
  }
  record.offset_delta = static_cast<int32_t>(offset_delta);
  record.headers_count = static_cast<int32_t>(headers);
  record.headers = body.rest();
  if (body.ok() && headers == 0 && !record.headers.empty()) body.Fail();
  if (body.ok() && headers > 0) {
    HeaderReader reader(record);
    while (reader.Next().has_value()) {
    }
    if (!reader.ok() || !reader.in_.rest().empty()) body.Fail();
  }
  if (!body.ok()) in_.Fail();
  if (!in_.ok()) return std::nullopt;
  return record;
}

std::optional<HeaderView> HeaderReader::Next() {
  if (left_ == 0 || !in_.ok()) return std::nullopt;
  --left_;
  const std::optional<absl::string_view> key = TakeNullable(&in_);
  if (!key.has_value()) in_.Fail();
  const std::optional<absl::string_view> value = TakeNullable(&in_);
  if (!in_.ok()) return std::nullopt;
  return HeaderView{*key, value};
}

}  // namespace quorate::wire
