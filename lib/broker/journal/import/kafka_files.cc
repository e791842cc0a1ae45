#include "broker/journal/import/kafka_files.h"

#include <algorithm>
#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/file_names.h"
#include "wire/reader.h"

namespace quorate::journal {
namespace {

absl::StatusOr<std::string> ReadKafkaText(FileSystem* files, const std::string& path) {
  constexpr uint64_t kTextBytesMax = 64u << 20;
  const absl::StatusOr<std::unique_ptr<File>> file = files->Open(path, OpenMode::kRead);
  const absl::StatusOr<uint64_t> size = file.ok() ? (*file)->Size() : file.status();
  if (!size.ok()) return size.status();
  std::string text;
  if (absl::Status status = (*file)->ReadAt(0, std::min(*size, kTextBytesMax), &text); !status.ok()) return status;
  return text;
}

absl::StatusOr<KafkaCheckpoint> ReadCheckpointBeside(FileSystem* files, absl::string_view directory,
                                                     absl::string_view name) {
  while (absl::EndsWith(directory, "/")) directory.remove_suffix(1);
  const size_t slash = directory.rfind('/');
  const bool is_bare = slash == absl::string_view::npos;
  const auto partition = ParseKafkaDirectoryName(is_bare ? directory : directory.substr(slash + 1));
  if (!partition.has_value()) return KafkaCheckpoint{};
  const absl::StatusOr<std::string> text =
      ReadKafkaText(files, JoinPath(is_bare ? "." : directory.substr(0, slash), name));
  if (absl::IsNotFound(text.status())) return KafkaCheckpoint{};
  if (!text.ok()) return text.status();
  const std::string key = absl::StrCat("\n", partition->first, " ", partition->second, " ");
  const size_t line = text->find(key);
  if (line == std::string::npos) return KafkaCheckpoint{.has_file = true};
  const absl::string_view rest = absl::string_view(*text).substr(line + key.size());
  int64_t offset = 0;
  const bool is_offset = absl::SimpleAtoi(rest.substr(0, rest.find('\n')), &offset) && offset >= 0;
  return KafkaCheckpoint{true, is_offset ? Offset(offset) : kNoOffset};
}

}  // namespace

std::optional<std::pair<std::string, int32_t>> ParseKafkaDirectoryName(absl::string_view name) {
  const size_t dash = name.rfind('-');
  int32_t index = 0;
  if (dash == absl::string_view::npos || !absl::SimpleAtoi(name.substr(dash + 1), &index)) return std::nullopt;
  return std::pair(std::string(name.substr(0, dash)), index);
}

// The path may contain symbolic links, so this function looks in two places:
// 1. The parent of the path as the user gave it. The file is there if Kafka's partition directory is a link to
//    another disk.
// 2. The parent of the resolved path. The file is there if the user gave "." or a link to Kafka's partition directory.
absl::StatusOr<KafkaCheckpoint> ReadKafkaCheckpoint(FileSystem* files, const std::string& directory,
                                                    absl::string_view name) {
  absl::StatusOr<KafkaCheckpoint> given = ReadCheckpointBeside(files, directory, name);
  if (!given.ok() || given->offset != kNoOffset) return given;
  const absl::StatusOr<std::string> path = files->AbsolutePath(directory);
  if (!path.ok()) return path.status();
  if (*path == directory) return given;
  absl::StatusOr<KafkaCheckpoint> resolved = ReadCheckpointBeside(files, *path, name);
  return resolved.ok() && !resolved->has_file ? given : resolved;
}

absl::StatusOr<std::vector<EpochStart>> ReadKafkaEpochs(FileSystem* files, const std::string& directory) {
  const absl::StatusOr<std::string> text = ReadKafkaText(files, JoinPath(directory, "leader-epoch-checkpoint"));
  std::vector<EpochStart> epochs;
  if (absl::IsNotFound(text.status())) return epochs;
  if (!text.ok()) return text.status();
  for (const absl::string_view line : absl::StrSplit(*text, '\n')) {
    const std::pair<absl::string_view, absl::string_view> words = absl::StrSplit(line, ' ');
    int32_t epoch = 0;
    int64_t start = 0;
    if (absl::SimpleAtoi(words.first, &epoch) && absl::SimpleAtoi(words.second, &start) && epoch >= 0)
      epochs.push_back({Epoch(epoch), Offset(start)});
  }
  return epochs;
}

std::optional<OldMessage> ParseOldMessage(absl::string_view bytes) {
  wire::Reader in(bytes);
  const auto offset = in.Int<int64_t>();
  const auto length = in.Int<int32_t>();
  in.Int<int32_t>();  // the checksum
  const auto magic = in.Int<int8_t>();
  in.Int<int8_t>();                          // the attributes
  if (magic == 1) in.Int<int64_t>();         // the timestamp
  for (int field = 0; field < 2; ++field) {  // the key and the value
    const auto size = in.Int<int32_t>();
    if (size > 0) in.Bytes(static_cast<size_t>(size));
  }
  const size_t size = bytes.size() - in.rest().size();
  const bool adds_up = in.ok() && std::cmp_equal(size - wire::kBatchLengthEnd, length);
  if (!adds_up || (magic != 0 && magic != 1) || offset < 0 || offset == INT64_MAX) return std::nullopt;
  return OldMessage{magic, Offset(offset), size};
}

}  // namespace quorate::journal
