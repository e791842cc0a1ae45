// File: journal/import/log_scanner.h
//
// Reads the batches of a partition's segment in order, in large chunks, for callers that scan all of it.
//
//   LogScanner scanner(file, path, log);
//   while (true) {
//     absl::StatusOr<std::optional<wire::Batch>> batch = scanner.Next();
//     if (!batch.ok() || !batch->has_value()) break; …
//   }
//
// Blocking; one thread at a time.
#ifndef QUORATE_JOURNAL_IMPORT_LOG_SCANNER_H_
#define QUORATE_JOURNAL_IMPORT_LOG_SCANNER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "journal/segments/log_segment.h"
#include "quorate/file_system.h"
#include "wire/record_batch.h"

namespace quorate::journal {

class LogScanner {
 public:
  LogScanner(std::unique_ptr<File> file, std::string path, const LogFile& log)
      : file_(std::move(file)), path_(std::move(path)), bytes_(log.bytes), begin_(log.base) {}

  // Valid until the next call. nullopt at the end. kCorruption: the next bytes aren't a valid batch.
  absl::StatusOr<std::optional<wire::Batch>> Next();
  [[nodiscard]] uint64_t position() const { return position_; }  // after the last batch returned

 private:
  absl::Status Fill(uint64_t wanted);

  const std::unique_ptr<File> file_;
  const std::string path_;
  const uint64_t bytes_;
  Offset begin_;  // the batches so far end below this
  uint64_t position_ = 0;
  std::string window_;
  uint64_t window_position_ = 0;
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_IMPORT_LOG_SCANNER_H_
