#include "multiraft/log/log_salvage.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/last_copy.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "storage/layout.h"

namespace quorate::multiraft {
namespace {

// Gathers what the readable blocks know about the gaps.
class Findings {
 public:
  explicit Findings(const std::vector<LogGap>& gaps) : gaps_(gaps) {}

  absl::Status Visit(const Batch& block) {
    // The CRC-64 tells whether the reconstruction of a block with one wrong byte is right.
    const absl::StatusOr<absl::string_view> entries = EntriesOf(block);
    if (!entries.ok()) return absl::OkStatus();
    if (IsLost(block.base_offset())) corrected.emplace(block.base_offset(), block);
    return ForEachEntry(*entries, [&](const Entry& entry) {
      if (entry.type == EntryType::kDigest) ReadDigest(entry.body);
      if (entry.type != EntryType::kDigestNotice) return absl::OkStatus();
      for (int later = 1; later < Digest::kBlocks; ++later) Found(block.base_offset() + later, "");
      return absl::OkStatus();
    });
  }

  std::map<Offset, Batch> corrected;
  std::map<Offset, std::string> digested;

 private:
  [[nodiscard]] bool IsLost(Offset block) const {
    const auto after = std::ranges::upper_bound(gaps_, block, {}, &LogGap::begin);
    return after != gaps_.begin() && block < std::prev(after)->end;
  }

  void Found(Offset block, absl::string_view entries) {
    if (IsLost(block)) digested.emplace(block, entries);
  }

  void ReadDigest(absl::string_view body) {
    ByteReader in(body);
    for (Offset block(in.Take<int64_t>()); in.ok() && !in.AtEnd(); ++block) {
      const absl::string_view entries = in.TakeString<uint32_t>(limits::kBatchBytesMax);
      if (in.ok()) Found(block, entries);
    }
  }

  const std::vector<LogGap>& gaps_;
};

absl::Status BeyondSalvage(const LogGap& gap) {
  return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                   absl::StrCat("the host's log is destroyed in ", gap.where,
                                ", and what was there is unknown. The files are kept. ",
                                UnlessLastCopy("move the host's directory away, and start the host again, so that it "
                                               "gets its groups back from the other hosts")));
}

// The batches that are intact among a destroyed block's bytes. A running host reads them, and has repaired only the
// rest.
class Survivors {
 public:
  explicit Survivors(const Bytes& remains) {
    std::string magic;
    AppendLittleEndian(Batch::kMagic, &magic);
    const absl::string_view bytes = remains.view();
    for (size_t at = bytes.find(magic); at != absl::string_view::npos; at = bytes.find(magic, at + 1)) {
      const Bytes rest = remains.Slice(at, bytes.size() - at);
      if (const std::optional<BatchFacts> facts = FactsOfBatch(rest.view()))
        places_.emplace(std::pair(facts->base, facts->crc), rest);
    }
  }

  // Returns a digest's entries for one block, with each surviving batch in the place of its facts.
  [[nodiscard]] std::string PutBack(absl::string_view digested) const {
    std::string entries;
    const absl::Status read = ForEachEntry(digested, [&](const Entry& entry) {
      const std::optional<Batch> batch = entry.type == EntryType::kLostBatch ? Find(entry.body) : std::nullopt;
      AppendEntry(batch.has_value() ? Entry{EntryType::kBatch, entry.group, batch->bytes().view()} : entry, &entries);
      return absl::OkStatus();
    });
    return read.ok() ? entries : std::string(digested);
  }

 private:
  [[nodiscard]] std::optional<Batch> Find(absl::string_view lost_batch) const {
    const std::optional<BatchFacts> facts = ParseLostBatch(lost_batch);
    if (!facts.has_value() || facts->crc == 0) return std::nullopt;
    for (auto [place, end] = places_.equal_range({facts->base, facts->crc}); place != end; ++place) {
      if (absl::StatusOr<Batch> batch = Batch::Parse(place->second); batch.ok()) return *std::move(batch);
    }
    return std::nullopt;
  }

  std::multimap<std::pair<Offset, uint32_t>, Bytes> places_;  // by base offset and CRC
};

absl::StatusOr<bool> MendGap(const LogGap& gap, const Findings& findings, uint64_t cluster_hash,
                             storage::FileLogRepair* repair) {
  if (const auto found = findings.corrected.find(gap.begin); found != findings.corrected.end()) {
    return repair->Fill({found->second});
  }
  const absl::StatusOr<Bytes> remains = repair->RemainsAt(gap.begin);
  if (!remains.ok()) return remains.status();
  const Survivors survivors(*remains);
  std::vector<Batch> blocks;
  for (Offset offset = gap.begin; offset < gap.end; ++offset) {
    const auto found = findings.digested.find(offset);
    if (found == findings.digested.end()) return false;
    absl::StatusOr<Batch> block = SealBlock(offset, cluster_hash, survivors.PutBack(found->second));
    if (!block.ok()) return block.status();
    blocks.push_back(*std::move(block));
  }
  return blocks.empty() ? false : repair->Replace(blocks);
}

}  // namespace

void Digest::Note(Offset block, absl::string_view entries) {
  if (!entries.empty() && static_cast<EntryType>(entries.front()) == EntryType::kDigest) {
    body_.clear();
    uncovered_bytes_ = 0;
  }
  if (body_.empty()) body_ = EncodeOffset(block);
  const size_t length_at = body_.size();
  AppendLittleEndian(uint32_t{0}, &body_);
  ForEachEntry(entries, [this](const Entry& entry) {
    if (entry.type < EntryType::kDigestNotice) uncovered_bytes_ += kEntryHeaderBytes + entry.body.size();
    AppendToDigest(entry, &body_);
    return absl::OkStatus();
  }).IgnoreError();
  WriteLittleEndian(static_cast<uint32_t>(body_.size() - length_at - sizeof(uint32_t)), body_.data() + length_at);
}

std::string Digest::Block(int index) const {
  std::string entries;
  if (index == 0) AppendEntry({.type = EntryType::kDigestNotice}, &entries);
  if (index == 1) AppendEntry({.type = EntryType::kPadding, .body = std::string(kPaddingBytes, '\xff')}, &entries);
  if (index == 2) AppendEntry({.type = EntryType::kDigest, .body = body_}, &entries);
  return entries;
}

absl::Status SalvageLog(storage::FileLogRepair* repair, uint64_t cluster_hash, LogSink* log_sink) {
  const auto skip = [](const Batch&) { return absl::OkStatus(); };
  const absl::StatusOr<LogSurvey> survey = repair->Survey(skip);
  if (!survey.ok() || survey->gaps.empty()) return survey.status();
  Findings findings(survey->gaps);
  const absl::Status read = repair->Survey([&](const Batch& block) { return findings.Visit(block); }).status();
  if (!read.ok()) return read;
  for (const LogGap& gap : survey->gaps) {
    const absl::StatusOr<bool> mended = MendGap(gap, findings, cluster_hash, repair);
    if (!mended.ok()) return mended.status();
    if (!*mended) return BeyondSalvage(gap);
    log_sink->Write(LogLevel::kWarning, "multiraft",
                    absl::StrCat("event=shared_log_mended place=\"", gap.where, "\" from=\"",
                                 findings.corrected.contains(gap.begin) ? "its checksums" : "a digest", "\""));
  }
  return repair->Survey(skip).status();
}

}  // namespace quorate::multiraft
