#include "quorum/admin/comparison/digest_taker.h"

#include <exception>
#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "base/caught.h"
#include "base/crc64.h"
#include "base/little_endian.h"
#include "quorate/status.h"
#include "quorum/state/apply/local_call.h"

namespace quorate::quorum {
namespace {

constexpr size_t kDigestBytesMax = 1024;

// Members of different releases compare it, so it is part of the format.
absl::StatusOr<std::string> HashSnapshot(SnapshotSource& source, const std::atomic<bool>& abandoned) {
  uint64_t crc = 1;  // 0 would hide leading empty records
  for (std::string length; !abandoned; length.clear()) {
    const absl::StatusOr<std::optional<std::string>> record = source.Next();
    if (!record.ok()) return record.status();
    if (!record->has_value()) return absl::StrCat(absl::Hex(crc, absl::kZeroPad16));
    AppendLittleEndian(static_cast<uint64_t>((*record)->size()), &length);
    crc = ExtendCrc64(ExtendCrc64(crc, length), **record);
  }
  return absl::CancelledError("the host has left");
}

}  // namespace

bool DigestTaker::HasDatabaseDigest() const {
  bool has_digest = false;
  const auto ask = [&] {
    has_digest = parts_.database != nullptr && !*parts_.abandoned && parts_.database->has_database_digest();
    return absl::OkStatus();
  };
  parts_.host->Run([] { return std::string("the state machine's has_database_digest"); }, ask).IgnoreError();
  return has_digest;
}

void DigestTaker::Take(DigestOrders& orders, const Mark& mark) {
  const std::optional<DigestKind> kind = orders.Claim(mark.token);
  if (!kind.has_value()) return;
  const auto fill = [this, &orders, mark](absl::StatusOr<std::string> digest) {
    orders.Fill(mark.token, {mark.end, Checked(std::move(digest), mark)});
  };
  // A view must reach the readers inside Run, because a node that is abandoned waits only for that.
  const auto ask = [&] {
    const LocalCall local(parts_.machine);
    DeferredAnswer deferred;
    absl::StatusOr<std::string> digest = Caught(
        [&] { return kind == DigestKind::kDatabase ? AskDatabase(orders, &deferred) : AskApplication(&deferred); },
        [](const std::exception* thrown) { return absl::UnknownError(ThrownText(thrown)); });
    deferred ? parts_.readers->RunDigest(std::move(deferred), fill) : fill(std::move(digest));
    return absl::OkStatus();
  };
  parts_.host->Run([] { return std::string("digest"); }, ask).IgnoreError();
}

absl::StatusOr<std::string> DigestTaker::AskApplication(DeferredAnswer* deferred) const {
  if (*parts_.abandoned) return absl::CancelledError("the host has left");
  if (parts_.option) return parts_.option();
  absl::StatusOr<DeferredAnswer> captured = parts_.machine->CaptureDigestForComparison();
  if (!captured.ok()) return captured.status();
  *deferred = *std::move(captured);
  if (*deferred) return std::string();
  absl::StatusOr<std::string> own = parts_.machine->DigestForComparison();
  // A database's snapshot is optional, and may end with any migration.
  if (!absl::IsUnimplemented(own.status()) || parts_.database != nullptr) return own;
  absl::StatusOr<std::unique_ptr<SnapshotSource>> source = parts_.machine->CaptureSnapshot();
  if (!source.ok()) return source.status();
  if (*source == nullptr) return own;
  *deferred = [source = *std::move(source), abandoned = parts_.abandoned] { return HashSnapshot(*source, *abandoned); };
  return std::string();
}

// Nobody has asked for this digest, so it neither holds up Apply nor takes the last reader from the queries.
absl::StatusOr<std::string> DigestTaker::AskDatabase(const DigestOrders& orders, DeferredAnswer* deferred) const {
  if (*parts_.abandoned) return absl::CancelledError("the host has left");
  if (orders.running_screenings() >= kReadersOfTenantMax) return absl::UnavailableError("earlier ones still run");
  absl::StatusOr<DeferredAnswer> captured = DeferredAnswer();
  if (parts_.database != nullptr) captured = parts_.database->CaptureDatabaseDigest();
  if (!captured.ok()) return captured.status();
  if (!*captured) return absl::UnavailableError("the database gives no view");
  *deferred = *std::move(captured);
  return std::string();
}

absl::StatusOr<std::string> DigestTaker::Checked(absl::StatusOr<std::string> digest, const Mark& mark) const {
  if (!parts_.option && absl::IsUnimplemented(digest.status())) {
    return MakeError(
        Reason::kInvalidArgument, Outcome::kNotApplied,
        absl::StrCat("comparing replicas needs CaptureSnapshot or DigestForComparison: ", digest.status().message()));
  }
  if (digest.ok() && digest->size() > kDigestBytesMax)
    digest = absl::OutOfRangeError(absl::StrCat("it has ", digest->size(), " bytes, the limit is ", kDigestBytesMax));
  if (!digest.ok())
    return MakeError(Reason::kRefused, Outcome::kUnknown, absl::StrCat("digest failed: ", digest.status().message()));
  // The verdict then agrees with M-243's.
  if (mark.refusals_hash != 0) absl::StrAppend(&*digest, " refusals=", absl::Hex(mark.refusals_hash));
  if (mark.changes_hash != 0) absl::StrAppend(&*digest, " changes=", absl::Hex(mark.changes_hash));
  return digest;
}

}  // namespace quorate::quorum
