// The messages of proto/quorate/v1/proposals.proto, to bytes and back.
//
// What is read are views: each record, query, result and status stays where it was received, and is copied once, to
// where it is to go. What is written is appended to the bytes of a message, so that a message with a thousand answers
// is one string. The containers of what was read keep their memory from one message to the next.
//
// Strict: an unknown field, a wrong type, a number out of range or a length that doesn't fit refuses the message as a
// whole (kInvalidArgument). Everything is bounded by the bytes that were received, and by
// limits::kProposalsPerMessageMax. tests/service holds it against protobuf's generated code.
//
// Pure functions and plain data; any thread.
#ifndef QUORATE_LIB_SERVICE_PROPOSAL_CODEC_H_
#define QUORATE_LIB_SERVICE_PROPOSAL_CODEC_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "base/cluster_identity.h"
#include "quorate/proposal_client.h"
#include "quorate/status.h"
#include "quorate/types.h"

namespace quorate::service {

// One proposal of a request; its records are a part of StreamRequest::records.
struct WireProposal {
  uint64_t id = 0;
  size_t first_record = 0;
  size_t record_count = 0;
  size_t bytes = 0;  // of the records
  uint32_t timeout_ms = 0;
  std::optional<Epoch> expected_epoch;
  std::optional<ProposalId> proposal_id = {};
  absl::string_view proposer = {};  // of a forwarded one; only on streams
  bool frees_space = false;
  int32_t host_version = 0;
};

struct WireRead {
  uint64_t id = 0;
  absl::string_view query;
  uint32_t timeout_ms = 0;
  uint64_t history = 0;  // only in a unary call; as in StreamRequest
};

struct StreamRequest {
  std::vector<WireProposal> proposals;
  std::vector<absl::string_view> records;
  std::vector<WireRead> reads;
  bool no_forwarding = false;
  uint64_t history = 0;  // ClusterIdentity::history of the quorum that is meant; 0: any

  [[nodiscard]] absl::Span<const absl::string_view> RecordsOf(const WireProposal& proposal) const {
    return absl::MakeConstSpan(records).subspan(proposal.first_record, proposal.record_count);
  }
  void Clear();
};

struct WireProposed {
  uint64_t id = 0;
  Offset base_offset;
  Epoch epoch;
  size_t first_result = 0;
  size_t result_count = 0;
  absl::Status status;
};

struct WireAnswer {
  uint64_t id = 0;
  Offset offset;
  absl::string_view answer;
  absl::Status status;
};

struct WireHistory {
  ClusterIdentity identity;
  bool is_checked = false;  // all members know the requests' field `history`
};

struct StreamResponse {
  std::vector<WireProposed> proposed;
  std::vector<absl::string_view> results;
  std::vector<WireAnswer> answers;

  [[nodiscard]] absl::Span<const absl::string_view> ResultsOf(const WireProposed& proposed) const {
    return absl::MakeConstSpan(results).subspan(proposed.first_result, proposed.result_count);
  }
  void Clear();
};

// ---- Requests: `out` is replaced. ------------------------------------------------------------------

absl::Status DecodeStreamRequest(absl::string_view bytes, StreamRequest* out);
// As a stream request with the one proposal, without an id.
absl::Status DecodePropose(absl::string_view bytes, StreamRequest* out);
absl::Status DecodeRead(absl::string_view bytes, WireRead* out);

void AppendStreamProposal(const WireProposal& proposal, absl::Span<const absl::string_view> records, std::string* out);
void AppendStreamRead(const WireRead& read, std::string* out);
// For a whole message, anywhere in it.
void AppendNoForwarding(std::string* out);
void AppendStreamHistory(uint64_t history, std::string* out);
std::string EncodePropose(const WireProposal& proposal, absl::Span<const absl::string_view> records, bool no_forwarding,
                          uint64_t history = 0);
std::string EncodeRead(const WireRead& read);

// ---- Answers ---------------------------------------------------------------------------------------

absl::Status DecodeStreamResponse(absl::string_view bytes, StreamResponse* out);
absl::StatusOr<Proposed> DecodeProposed(absl::string_view bytes);
absl::StatusOr<ReadAnswer> DecodeAnswer(absl::string_view bytes);
absl::StatusOr<LeaderHint> DecodeLeader(absl::string_view bytes);
absl::StatusOr<WireHistory> DecodeHistory(absl::string_view bytes);

void AppendStreamProposed(uint64_t id, Offset base_offset, Epoch epoch, absl::Span<const std::string> results,
                          std::string* out);
// `encoded`: EncodeStatus of an error. Encoded once, it may be the answer of many.
void AppendStreamFailed(uint64_t id, absl::string_view encoded, std::string* out);
void AppendStreamAnswer(uint64_t id, Offset offset, absl::string_view answer, std::string* out);
void AppendStreamReadFailed(uint64_t id, absl::string_view encoded, std::string* out);
std::string EncodeProposed(const Proposed& proposed);
std::string EncodeAnswer(Offset offset, absl::string_view answer);
std::string EncodeLeader(const LeaderHint& leader);
std::string EncodeHistory(const WireHistory& history);

// ---- Wire format ----------------------------------------------------------------------------------------------------
//
// Protobuf's wire format, as far as the messages of proposals.proto use it: varints and length-delimited fields.
//
// Why not protobuf's own CodedInputStream: it copies into strings and counts in int. Here fields are views into
// memory that was measured before, and the first thing that is wrong ends the reading. Writers know the size of
// everything before they write it, so that bytes go straight into their last place.
//
// Values; one thread at a time.

enum class WireType : uint8_t { kVarint = 0, kBytes = 2 };

constexpr uint32_t WireKey(uint32_t field, WireType type) { return field << 3 | static_cast<uint32_t>(type); }

class WireReader {
 public:
  explicit WireReader(absl::string_view bytes) : at_(bytes.data()), end_(bytes.data() + bytes.size()) {}

  // The key of the next field; 0 at the end, and after an error. Field 0 and keys beyond 32 bits are errors.
  uint32_t NextKey() {
    if (!ok_ || at_ == end_) return 0;
    const uint64_t key = TakeVarint();
    if (!ok_ || key < 8 || key > UINT32_MAX) {
      ok_ = false;
      return 0;
    }
    return static_cast<uint32_t>(key);
  }
  uint64_t TakeVarint() {
    uint64_t value = 0;
    for (int shift = 0; shift < 64; shift += 7) {
      if (at_ == end_) break;
      const auto byte = static_cast<uint8_t>(*at_++);
      // The tenth byte has room for one bit.
      if (shift == 63 && byte > 1) break;
      value |= static_cast<uint64_t>(byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    ok_ = false;
    return 0;
  }
  // At most `max`, or it is an error.
  uint64_t TakeVarint(uint64_t max) {
    const uint64_t value = TakeVarint();
    if (value <= max) return value;
    ok_ = false;
    return 0;
  }
  absl::string_view TakeBytes() {
    const uint64_t length = TakeVarint();
    if (!ok_ || length > static_cast<uint64_t>(end_ - at_)) {
      ok_ = false;
      return {};
    }
    const absl::string_view out(at_, static_cast<size_t>(length));
    at_ += length;
    return out;
  }
  void Fail() { ok_ = false; }
  [[nodiscard]] bool ok() const { return ok_; }

 private:
  const char* at_;
  const char* const end_;
  bool ok_ = true;
};

inline size_t VarintSize(uint64_t value) {
  size_t size = 1;
  for (; value >= 0x80; value >>= 7) ++size;
  return size;
}

inline void AppendVarint(uint64_t value, std::string* out) {
  for (; value >= 0x80; value >>= 7) out->push_back(static_cast<char>(value | 0x80));
  out->push_back(static_cast<char>(value));
}

// Fields up to number 15: their keys take one byte. What protobuf leaves out - a zero, nothing - is left out.
inline size_t VarintFieldSize(uint64_t value) { return value == 0 ? 0 : 1 + VarintSize(value); }
inline void AppendVarintField(uint32_t field, uint64_t value, std::string* out) {
  if (value == 0) return;
  out->push_back(static_cast<char>(WireKey(field, WireType::kVarint)));
  AppendVarint(value, out);
}

inline size_t BytesFieldSize(size_t length) { return 1 + VarintSize(length) + length; }
inline void AppendBytesPrefix(uint32_t field, size_t length, std::string* out) {
  out->push_back(static_cast<char>(WireKey(field, WireType::kBytes)));
  AppendVarint(length, out);
}
inline void AppendBytesField(uint32_t field, absl::string_view bytes, std::string* out) {
  AppendBytesPrefix(field, bytes.size(), out);
  out->append(bytes.data(), bytes.size());
}

}  // namespace quorate::service

#endif  // QUORATE_LIB_SERVICE_PROPOSAL_CODEC_H_
