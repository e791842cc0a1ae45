// File: quorate/read_result.h
//
// The result of QuorumMember::Read and LeaderContext::Read.
#ifndef QUORATE_READ_RESULT_H_
#define QUORATE_READ_RESULT_H_

#include <type_traits>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "quorate/language.h"

namespace quorate {
namespace internal {
template <typename T>
struct WithStatus {
  using Type =
      std::conditional_t<std::is_void_v<T> || std::is_same_v<T, absl::Status>, absl::Status, absl::StatusOr<T>>;
};
template <typename T>
struct WithStatus<absl::StatusOr<T>> : WithStatus<T> {};
}  // namespace internal

// StatusOr<T> if the function returns T or StatusOr<T>, and otherwise a Status.
template <typename F>
using ReadResult = typename internal::WithStatus<std::remove_cvref_t<std::invoke_result_t<F&>>>::Type;

namespace internal {
template <typename F>
ReadResult<F> ResultOf(F& read) {
  if constexpr (std::is_void_v<std::invoke_result_t<F&>>) {
    read();
    return absl::OkStatus();
  } else {
    return read();
  }
}
}  // namespace internal
}  // namespace quorate

#endif  // QUORATE_READ_RESULT_H_
