#include "shard_log.h"

#include <fcntl.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace kv {
namespace {

void Require(bool has_worked) {
  if (has_worked) return;
  std::perror("error: a log's file");
  std::_Exit(1);
}

uint32_t Fnv1a(absl::string_view bytes) {
  uint32_t hash = 2166136261;
  for (const char byte : bytes) hash = (hash ^ static_cast<uint8_t>(byte)) * 16777619;
  return hash;
}

}  // namespace

std::string Record::ToLine() const {
  const std::string body = absl::StrCat(epoch, " ", key, " ", value);
  return absl::StrCat(Fnv1a(body), " ", body, "\n");
}

std::optional<Record> Record::FromLine(absl::string_view line) {
  const std::vector<std::string> words = absl::StrSplit(line, absl::MaxSplits(' ', 3));
  int32_t epoch = 0;
  if (words.size() != 4 || !absl::SimpleAtoi(words[1], &epoch)) return std::nullopt;
  Record record{epoch, words[2], words[3]};
  return record.ToLine() == absl::StrCat(line, "\n") ? std::optional(std::move(record)) : std::nullopt;
}

ShardLog::ShardLog(const std::filesystem::path& path)
    : file_(open(path.c_str(), O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0644)) {
  const int directory = open(path.parent_path().c_str(), O_RDONLY | O_CLOEXEC);
  Require(file_ >= 0 && fsync(directory) == 0);
  close(directory);
  std::ifstream in(path);
  for (std::string line; std::getline(in, line) && !in.eof();) {
    std::optional<Record> record = Record::FromLine(line);
    if (!record.has_value()) break;
    records_.push_back(*std::move(record));
  }
  Require(in.is_open() && !in.bad());
  Truncate(records_.size());
}

ShardLog::~ShardLog() { close(file_); }

void ShardLog::Append(Record record) {
  const std::string line = record.ToLine();
  Require(std::cmp_equal(write(file_, line.data(), line.size()), line.size()));
  records_.push_back(std::move(record));
}

void ShardLog::Truncate(size_t records) {
  records_.resize(records);
  size_t bytes = 0;
  for (const Record& record : records_) bytes += record.ToLine().size();
  Require(ftruncate(file_, static_cast<off_t>(bytes)) == 0);
  Sync();
}

void ShardLog::Sync() const { Require(fdatasync(file_) == 0); }

quorate::LogPosition ShardLog::end() const {
  return {quorate::Epoch(records_.empty() ? 0 : records_.back().epoch), quorate::Offset(std::ssize(records_))};
}

quorate::EpochEnds ShardLog::Outline() const {
  quorate::EpochEnds outline;
  int64_t end = 0;
  for (const Record& record : records_) {
    if (outline.empty() || outline.back().epoch.value() != record.epoch) outline.emplace_back();
    outline.back() = {quorate::Epoch(record.epoch), quorate::Offset(++end)};
  }
  return outline;
}

}  // namespace kv
