// File: quorate/leader_context.h
//
// One leadership of a QuorumMember, as QuorumMemberOptions::while_leading gets it (docs/manual/leader-work.md).
//
//   options.while_leading = [&](quorate::LeaderContext& leader) {
//     while (leader.Sleep(absl::Seconds(1))) {   // false as soon as this leadership has ended
//       for (const Client& client : SilentClients()) leader.Write(Expire(client)).IgnoreError();
//     }
//   };
//
// The context ends when the member is deposed, hands over, halts or shuts down. That doesn't wait for the apply thread.
// But a paused process can't know that it is deposed. Give an effect outside the quorum the epoch as its fencing token.
//
// LeaderContext is thread-safe, and valid until the function returns.
#ifndef QUORATE_LEADER_CONTEXT_H_
#define QUORATE_LEADER_CONTEXT_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/read_result.h"
#include "quorate/types.h"
#include "quorate/write_options.h"

namespace quorate {

class LeaderContext {
 public:
  // Its destructor withdraws the callback, or waits for it if the context has ended. So that may use local variables.
  class EndCallback {
   public:
    virtual ~EndCallback() = default;
  };

  // Every later leadership, of any member, has a higher one.
  [[nodiscard]] virtual Epoch epoch() const = 0;
  // Once false, it stays false.
  [[nodiscard]] virtual bool IsLeading() const = 0;
  // Waits for `duration`, which may be infinite, or until the context ends. Returns IsLeading().
  virtual bool Sleep(absl::Duration duration) = 0;
  // Runs `callback` on another thread when the context ends, to wake what waits elsewhere, such as a socket or a child
  // process. If the context has ended already, it runs inside this call. Keep the result for as long as that is wanted.
  // To wait for a change of the state without polling, use a condition variable that both Apply and this callback
  // notify.
  [[nodiscard]] virtual std::unique_ptr<EndCallback> OnEnd(absl::AnyInvocable<void() &&> callback) = 0;

  // QuorumMember::Write, with this epoch as `options.expected_epoch`. The context's end wakes it. It then fails with
  // kEpochMismatch, and OutcomeOf says whether the record may still take effect.
  virtual absl::StatusOr<std::string> Write(std::string record, WriteOptions options) = 0;
  absl::StatusOr<std::string> Write(std::string record) { return Write(std::move(record), WriteOptions()); }
  virtual absl::StatusOr<WriteResults> WriteAll(std::vector<std::string> records, WriteOptions options) = 0;
  absl::StatusOr<WriteResults> WriteAll(std::vector<std::string> records) {
    return WriteAll(std::move(records), WriteOptions());
  }

  // QuorumMember::Read. The context's end wakes it with kEpochMismatch, unless `read` has begun.
  template <typename F>
  ReadResult<F> Read(F read, absl::Duration timeout = absl::Seconds(5)) {
    ReadResult<F> result;
    const absl::Status ran = RunReadAndWait([&] { result = internal::ResultOf(read); }, timeout);
    if (!ran.ok()) result = ran;
    return result;
  }

 protected:
  ~LeaderContext() = default;

 private:
  virtual absl::Status RunReadAndWait(absl::AnyInvocable<void()> read, absl::Duration timeout) = 0;
};

}  // namespace quorate

#endif  // QUORATE_LEADER_CONTEXT_H_
