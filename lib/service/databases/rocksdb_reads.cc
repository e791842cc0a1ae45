#include "service/databases/rocksdb_reads.h"

#include "absl/strings/str_cat.h"
#include "base/crc64.h"
#include "base/little_endian.h"

namespace quorate::rocks {
namespace {

uint64_t ExtendRocksDigest(uint64_t digest, absl::string_view bytes) {
  std::string size;
  AppendLittleEndian(static_cast<uint64_t>(bytes.size()), &size);
  return ExtendCrc64(ExtendCrc64(digest, size), bytes);
}

}  // namespace

absl::StatusOr<rocksdb::ColumnFamilyHandle*> FindFamily(const Families& families, absl::string_view name) {
  if (name == kNote) return absl::InvalidArgumentError("RocksDB: the family quorate_note is the library's");
  const auto found = families.find(name);
  return found == families.end() ? nullptr : found->second;
}

rocksdb::ReadOptions Walk::Options() const {
  rocksdb::ReadOptions in_order;
  in_order.total_order_seek = true;
  in_order.fill_cache = fills_cache;
  return in_order;
}

void Walk::Start(rocksdb::Iterator& at) const {
  if (from.empty()) return is_backward ? at.SeekToLast() : at.SeekToFirst();
  is_backward ? at.SeekForPrev(SliceOf(from)) : at.Seek(SliceOf(from));
}

absl::Status CheckHasDigest(const OpenFolder& folder) {
  for (const auto& [name, family] : folder.families) {
    const rocksdb::Options options = folder.db->GetOptions(family);
    if (options.compaction_filter != nullptr || options.compaction_filter_factory != nullptr ||
        options.compaction_style == rocksdb::kCompactionStyleFIFO) {
      return absl::UnimplementedError(absl::StrCat("RocksDB: compactions change the data of the family ", name,
                                                   " at another time on each member, so override DigestForComparison"));
    }
  }
  return absl::OkStatus();
}

// Members of different releases compare this value, so it is part of the format. An empty family adds nothing, because
// a crash or a refusal can leave one behind.
absl::StatusOr<std::string> DigestFamilies(
    const Families& families, absl::FunctionRef<absl::Status(absl::string_view family, const Walk&, Visit)> scan) {
  uint64_t digest = 0;
  for (const auto& family : families) {
    if (family.first == kNote) continue;
    const auto add = [&](absl::string_view key, absl::string_view value) {
      digest = ExtendRocksDigest(ExtendRocksDigest(ExtendRocksDigest(digest, family.first), key), value);
      return true;
    };
    if (absl::Status read = scan(family.first, {.fills_cache = false}, add); !read.ok()) return read;
  }
  return absl::StrCat(absl::Hex(digest, absl::kZeroPad16));
}

}  // namespace quorate::rocks
