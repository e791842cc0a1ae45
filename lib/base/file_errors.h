// File: base/file_errors.h
//
// Classifies file system errors by their errno. The errno is stored as text in the error's message
// (quorate/file_system.h). It therefore survives when a caller copies the message into a new error.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BASE_FILE_ERRORS_H_
#define QUORATE_BASE_FILE_ERRORS_H_

#include <cerrno>
#include <system_error>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "quorate/status.h"

namespace quorate {

// Returns an error such as "pwritev /data/x: No space left on device (errno 28)". For a missing file the status code is
// NotFound, so that callers can distinguish that case from a disk failure.
inline absl::Status ErrnoError(absl::string_view call, absl::string_view path, int error) {
  absl::Status status =
      MakeError(Reason::kStorage, Outcome::kUnknown,
                absl::StrCat(call, " ", path, ": ", std::generic_category().message(error), " (errno ", error, ")"));
  if (error != ENOENT) return status;
  absl::Status not_found(absl::StatusCode::kNotFound, status.message());
  status.ForEachPayload([&](absl::string_view url, const absl::Cord& payload) { not_found.SetPayload(url, payload); });
  return not_found;
}

// Returns the errno in the error's message. If the message has no errno, returns ENOENT for a NotFound status, and 0
// otherwise.
inline int ErrnoOf(const absl::Status& error) {
  constexpr absl::string_view kMark = "(errno ";
  absl::string_view text = error.message();
  const size_t at = text.rfind(kMark);
  if (at == absl::string_view::npos) return absl::IsNotFound(error) ? ENOENT : 0;
  text.remove_prefix(at + kMark.size());
  int number = 0;
  return absl::SimpleAtoi(text.substr(0, text.find(')')), &number) ? number : 0;
}

// Whether the call failed for lack of file descriptors. Such a call didn't touch the disk, and can be repeated.
inline bool IsOutOfDescriptors(const absl::Status& error) {
  const int number = ErrnoOf(error);
  return number == EMFILE || number == ENFILE;
}

// Whether the disk has run out of blocks, inodes or quota.
inline bool IsOutOfSpace(const absl::Status& error) {
  const int number = ErrnoOf(error);
  return number == ENOSPC || number == EDQUOT;
}

// Whether the file, or a directory on its path, doesn't exist.
inline bool IsMissingFile(const absl::Status& error) {
  const int number = ErrnoOf(error);
  return number == ENOENT || number == ENOTDIR;
}

// Whether errno `number` means that the kernel, the file system or a sandbox doesn't offer the system call.
constexpr bool IsUnsupportedCall(int number) {
  return number == ENOSYS || number == EPERM || number == EACCES || number == EOPNOTSUPP || number == EINVAL ||
         number == ESPIPE;
}

}  // namespace quorate

#endif  // QUORATE_BASE_FILE_ERRORS_H_
