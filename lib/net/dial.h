// File: net/dial.h
//
// Connects to a name or an address by a deadline. It tries each address of a name in turn, with an equal share of the
// remaining time, starting with the one that worked last. Names resolves the name, so a lookup that outlasts one
// attempt is ready for the next.
//
// Thread-safe.
#ifndef QUORATE_NET_DIAL_H_
#define QUORATE_NET_DIAL_H_

#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "net/io_threads.h"
#include "net/names.h"
#include "quorate/types.h"

namespace quorate::net {

struct Dialled {
  absl::Status status;   // kUnreachable, with the last address's reason
  int socket = -1;       // non-blocking; the receiver owns it
  bool refused = false;  // every address refused the connection: the listening process is gone
};

class Dial {
 public:
  virtual ~Dial() = default;
  // `done` runs exactly once, on `thread`. `names` outlives it.
  static std::shared_ptr<Dial> Start(IoThread* thread, const Endpoint& to, absl::Duration timeout,
                                     absl::AnyInvocable<void(Dialled) &&> done, Names* names = Names::System());
  // Ends it soon, if it hasn't ended yet.
  virtual void Cancel() = 0;
};

}  // namespace quorate::net

#endif  // QUORATE_NET_DIAL_H_
