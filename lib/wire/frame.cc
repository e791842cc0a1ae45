#include "wire/frame.h"

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "wire/reader.h"

namespace quorate::wire {
namespace {

// An ApiVersions response never has tagged fields in its header. The client must be able to parse that header before it
// knows which versions the server supports.
bool HasTagsInResponseHeader(const Api& api, int16_t version) {
  return api.key != ApiKey::kApiVersions && api.IsFlexible(version);
}

constexpr uint32_t kStatusTag = 10000;

// Reads a header's tagged fields, and returns the value of the kStatusTag field, or an empty view if there is none.
absl::string_view ReadTags(Reader* in) {
  absl::string_view status;
  for (uint32_t left = in->Uvarint(); left > 0 && in->ok(); --left) {
    const uint32_t tag = in->Uvarint();
    const absl::string_view value = in->Bytes(in->Uvarint());
    if (tag == kStatusTag) status = value;
  }
  return status;
}

}  // namespace

absl::StatusOr<RequestFrame> DecodeRequestFrame(absl::string_view frame) {
  Reader in(frame);
  RequestFrame request;
  const auto key = in.Int<int16_t>();
  request.header.api_version = in.Int<int16_t>();
  request.header.correlation_id = in.Int<int32_t>();
  // The client id has a two-byte length even in flexible versions (KIP-482).
  const auto length = in.Int<int16_t>();
  if (length >= 0) request.header.client_id = std::string(in.Bytes(static_cast<size_t>(length)));
  if (!in.ok()) return absl::InvalidArgumentError("a request's header ends early");
  request.header.api = FindApi(key);
  if (request.header.api == nullptr) return absl::InvalidArgumentError(absl::StrCat("unknown API key ", key));
  if (request.header.api->IsFlexible(request.header.api_version)) ReadTags(&in);
  if (!in.ok()) return absl::InvalidArgumentError("a request's header ends early");
  request.body = in.rest();
  return request;
}

absl::StatusOr<ResponseFrame> DecodeResponseFrame(absl::string_view frame, const Api& api, int16_t version) {
  Reader in(frame);
  ResponseFrame response;
  response.correlation_id = in.Int<int32_t>();
  if (HasTagsInResponseHeader(api, version)) response.status = ReadTags(&in);
  if (!in.ok())
    return absl::InvalidArgumentError(absl::StrCat("the header of a response to ", api.name, " ends early"));
  response.body = in.rest();
  return response;
}

void BeginRequestFrame(const RequestHeader& header, Writer* out) {
  out->Int<int32_t>(0);
  out->Int(static_cast<int16_t>(header.api->key));
  out->Int(header.api_version);
  out->Int(header.correlation_id);
  if (header.client_id.has_value()) {
    QUORATE_INVARIANT(header.client_id->size() <= INT16_MAX, "bytes=", header.client_id->size());
    out->Int(static_cast<int16_t>(header.client_id->size()));
    out->Bytes(*header.client_id);
  } else {
    out->Int<int16_t>(-1);
  }
  if (header.api->IsFlexible(header.api_version)) out->Uvarint(0);
}

void BeginResponseFrame(const RequestHeader& request, Writer* out, absl::string_view status) {
  QUORATE_INVARIANT(out->size() == 0, "bytes=", out->size());
  out->Int<int32_t>(0);
  out->Int(request.correlation_id);
  if (!HasTagsInResponseHeader(*request.api, request.api_version)) return;
  out->Uvarint(status.empty() ? 0 : 1);
  if (status.empty()) return;
  out->Uvarint(kStatusTag);
  out->Uvarint(static_cast<uint32_t>(status.size()));
  out->Bytes(status);
}

std::vector<BufferSlice> FinishFrame(Writer* out) {
  QUORATE_INVARIANT(out->size() >= kFrameLengthBytes && out->size() - kFrameLengthBytes <= INT32_MAX,
                    "bytes=", out->size());
  out->PatchInt32(0, static_cast<int32_t>(out->size() - kFrameLengthBytes));
  return out->Finish();
}

std::vector<BufferSlice> EncodeResponseFrame(const RequestHeader& request, Value response, absl::string_view status) {
  Writer out;
  BeginResponseFrame(request, &out, status);
  out.CutLongStrings();
  WriteFields(response, request.api_version, request.api->IsFlexible(request.api_version), &out);
  return FinishFrame(&out);
}

}  // namespace quorate::wire
