#include "compare/nuraft/synced_log.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_format.h"
#include "base/crc32c.h"
#include "base/little_endian.h"

namespace quorate::compare {
namespace {

constexpr size_t kCrcBytes = 4;
constexpr size_t kEntryHeaderBytes = 17;
constexpr uint64_t kCachedBytes = 16u << 20;
// Zeros double the bytes written, which costs a larger batch more than the sync of the file's size does.
constexpr size_t kSmallBatchBytes = 64u << 10;

NuEntry MakeEntry(uint64_t term, absl::string_view data, nuraft::log_val_type type) {
  return std::make_shared<nuraft::log_entry>(term, BufferOf(data), type, 0, false, 0, /*compute_crc=*/false);
}

}  // namespace

NuBuffer BufferOf(absl::string_view bytes) {
  NuBuffer buffer = nuraft::buffer::alloc(bytes.size());
  std::memcpy(buffer->data_begin(), bytes.data(), bytes.size());
  return buffer;
}

absl::string_view BytesOf(const nuraft::buffer& buffer) {
  return {reinterpret_cast<const char*>(buffer.data_begin()), buffer.size()};
}

void EndHost(absl::string_view why) {
  absl::FPrintF(stderr, "error: %s\n", why);
  _exit(1);
}

HostFile::HostFile(const std::string& directory, const std::string& name)
    : path_(directory + "/" + name), fd_(::open(path_.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644)) {
  Require(fd_ >= 0);
  const int folder = ::open(directory.c_str(), O_RDONLY | O_CLOEXEC);
  Require(folder >= 0 && ::fsync(folder) == 0);
  ::close(folder);
}

void HostFile::Require(bool succeeded) const {
  if (!succeeded) EndHost(path_ + ": " + std::strerror(errno));
}

uint64_t HostFile::Size() const {
  const off_t size = ::lseek(fd_, 0, SEEK_END);
  Require(size >= 0);
  return static_cast<uint64_t>(size);
}

std::string HostFile::Read(uint64_t at, size_t bytes) const {
  std::string read(bytes, '\0');
  Require(::pread(fd_, read.data(), bytes, static_cast<off_t>(at)) == static_cast<ssize_t>(bytes));
  return read;
}

void HostFile::Write(uint64_t at, absl::string_view bytes) {
  while (!bytes.empty()) {
    // A larger write makes larger folios in the page cache, which each later sync has to walk.
    const ssize_t wrote = ::pwrite(fd_, bytes.data(), std::min(bytes.size(), kSmallBatchBytes), static_cast<off_t>(at));
    Require(wrote > 0);
    at += static_cast<uint64_t>(wrote);
    bytes.remove_prefix(static_cast<size_t>(wrote));
  }
}

void HostFile::Truncate(uint64_t size) { Require(::ftruncate(fd_, static_cast<off_t>(size)) == 0); }
void HostFile::Sync() { Require(::fdatasync(fd_) == 0); }

SyncedLog::SyncedLog(const std::string& directory, size_t zero_bytes)
    : zeros_(zero_bytes, '\0'), file_(directory, "log") {
  for (const uint64_t size = file_.Size(); end_ + kEntryHeaderBytes <= size;) {
    const std::string header = file_.Read(end_, kEntryHeaderBytes);
    ByteReader in(header);
    const auto crc = in.Take<uint32_t>();
    const auto data_bytes = in.Take<uint32_t>();
    const uint64_t next = end_ + kEntryHeaderBytes + data_bytes;
    if (next > size || Crc32c(file_.Read(end_ + kCrcBytes, next - end_ - kCrcBytes)) != crc) break;
    slots_.push_back(
        {end_, in.Take<uint64_t>(), data_bytes, static_cast<nuraft::log_val_type>(in.Take<uint8_t>()), {}});
    end_ = next;
  }
  file_bytes_ = end_;
  file_.Truncate(end_);
  file_.Sync();
  durable_ = last_ = evicted_ = slots_.size();
}

NuEntry SyncedLog::EntryLocked(uint64_t index) const {
  if (index == 0 || index > slots_.size()) return MakeEntry(0, "", nuraft::log_val_type::app_log);
  const Slot& slot = slots_[index - 1];
  if (slot.cached == nullptr) {
    return MakeEntry(slot.term, file_.Read(slot.at + kEntryHeaderBytes, slot.data_bytes), slot.type);
  }
  // NuRaft parses its own entries with a cursor inside the buffer, so only ours can be shared.
  if (slot.type == nuraft::log_val_type::app_log) return slot.cached;
  return MakeEntry(slot.term, BytesOf(slot.cached->get_buf()), slot.type);
}

uint64_t SyncedLog::term_at(uint64_t index) {
  const std::lock_guard lock(mutex_);
  return index == 0 || index > slots_.size() ? 0 : slots_[index - 1].term;
}

NuEntry SyncedLog::last_entry() const {
  const std::lock_guard lock(mutex_);
  return EntryLocked(slots_.size());
}

NuEntry SyncedLog::entry_at(uint64_t index) {
  const std::lock_guard lock(mutex_);
  return EntryLocked(index);
}

std::shared_ptr<std::vector<NuEntry>> SyncedLog::log_entries(uint64_t start, uint64_t end) {
  return log_entries_ext(start, end, 0);
}

std::shared_ptr<std::vector<NuEntry>> SyncedLog::log_entries_ext(uint64_t start, uint64_t end, int64_t bytes_hint) {
  const std::lock_guard lock(mutex_);
  if (end > slots_.size() + 1) return nullptr;
  auto entries = std::make_shared<std::vector<NuEntry>>();
  int64_t room = bytes_hint == 0 ? INT64_MAX : bytes_hint;
  for (uint64_t index = start; index < end && room > 0; ++index) {
    room -= static_cast<int64_t>(entries->emplace_back(EntryLocked(index))->get_buf().size());
  }
  return entries;
}

uint64_t SyncedLog::append(NuEntry& entry) {
  const absl::string_view data = BytesOf(entry->get_buf());
  const std::lock_guard lock(mutex_);
  slots_.push_back({end_, entry->get_term(), static_cast<uint32_t>(data.size()), entry->get_val_type(), entry});
  const size_t begin = unwritten_.size();
  unwritten_.append(kCrcBytes, '\0');
  AppendLittleEndian(slots_.back().data_bytes, &unwritten_);
  AppendLittleEndian(slots_.back().term, &unwritten_);
  AppendLittleEndian(static_cast<uint8_t>(slots_.back().type), &unwritten_);
  unwritten_.append(data.data(), data.size());
  WriteLittleEndian(Crc32c(absl::string_view(unwritten_).substr(begin + kCrcBytes)), &unwritten_[begin]);
  end_ += kEntryHeaderBytes + data.size();
  while (evicted_ < durable_ && end_ - slots_[evicted_].at > kCachedBytes) slots_[evicted_++].cached.reset();
  return ++last_;
}

void SyncedLog::write_at(uint64_t index, NuEntry& entry) {
  if (index <= last_) {
    flush();
    const std::scoped_lock lock(writing_, mutex_);
    file_bytes_ = end_ = slots_[index - 1].at;
    file_.Truncate(end_);
    file_.Sync();
    slots_.resize(index - 1);
    durable_ = last_ = slots_.size();
    evicted_ = std::min(evicted_, slots_.size());
  }
  append(entry);
}

void SyncedLog::end_of_append_batch(uint64_t /*start*/, uint64_t /*count*/) {
  if (const nuraft::raft_server* server = server_; server == nullptr || !server->is_leader()) {
    flush();
    return;
  }
  {
    const std::lock_guard lock(mutex_);
    wants_sync_ = true;
  }
  batch_ended_.notify_one();
}

bool SyncedLog::flush() {
  const std::lock_guard writing(writing_);
  std::unique_lock lock(mutex_);
  if (unwritten_.empty()) return true;
  batch_.clear();
  batch_.swap(unwritten_);
  const uint64_t end = end_;
  const uint64_t last = last_;
  lock.unlock();
  file_.Write(end - batch_.size(), batch_);
  if (end > file_bytes_ && batch_.size() < kSmallBatchBytes) {
    file_.Write(end, zeros_);
    file_bytes_ = end + zeros_.size();
  }
  file_.Sync();
  durable_ = last;
  return true;
}

void SyncedLog::SyncForLeader(nuraft::raft_server* server) {
  server_ = server;
  while (true) {
    {
      std::unique_lock lock(mutex_);
      batch_ended_.wait(lock, [this] { return std::exchange(wants_sync_, false); });
    }
    server->notify_log_append_completion(flush());
  }
}

}  // namespace quorate::compare
