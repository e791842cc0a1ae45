#include "wire/records.h"

namespace quorate::wire {
namespace {

// Reads a key, a value or a header's value: a length, -1 for null, and then the bytes.
void TakeNullable(Reader* in, std::optional<absl::string_view>* bytes) {
  const int64_t length = in->ZigZag();
  if (length < -1) in->Fail();
  if (length >= 0) bytes->emplace(in->Bytes(static_cast<size_t>(length)));
}

}  // namespace

// Every produced record passes through here. Inlined readers stay in registers, and the result is written in place.
[[gnu::flatten]] std::optional<RecordView> RecordReader::Next() {
  std::optional<RecordView> result(std::in_place);
  RecordView& record = *result;
  if (in_.rest().empty()) {
    result.reset();
    return result;
  }
  const int64_t length = in_.ZigZag();
  if (length < 0) in_.Fail();
  Reader body(in_.Bytes(static_cast<size_t>(length)));
  body.Int<int8_t>();  // attributes, of which none are defined
  record.timestamp_delta = body.ZigZag();
  const int64_t offset_delta = body.ZigZag();
  TakeNullable(&body, &record.key);
  TakeNullable(&body, &record.value);
  const int64_t headers = body.ZigZag();
  // A header has two bytes at least.
  if (offset_delta != static_cast<int32_t>(offset_delta) || headers < 0 ||
      static_cast<uint64_t>(headers) > body.rest().size() / 2) {
    body.Fail();
  }
  record.offset_delta = static_cast<int32_t>(offset_delta);
  record.headers_count = static_cast<int32_t>(headers);
  record.headers = body.rest();
  if (body.ok() && headers == 0 && !body.rest().empty()) body.Fail();
  if (body.ok() && headers > 0) {
    HeaderReader reader(record);
    while (reader.Next().has_value()) {
    }
    if (!reader.ok() || !reader.in_.rest().empty()) body.Fail();
  }
  if (!body.ok()) in_.Fail();
  if (!in_.ok()) result.reset();
  return result;
}

std::optional<HeaderView> HeaderReader::Next() {
  if (left_ == 0 || !in_.ok()) return std::nullopt;
  --left_;
  std::optional<absl::string_view> key;
  std::optional<absl::string_view> value;
  TakeNullable(&in_, &key);
  if (!key.has_value()) in_.Fail();
  TakeNullable(&in_, &value);
  if (!in_.ok()) return std::nullopt;
  return HeaderView{*key, value};
}

}  // namespace quorate::wire
