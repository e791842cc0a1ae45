// File: base/call_context.h
//
// The information that a handler receives along with each request. It is the same for all protocols. These types only
// hold data, and do no locking.
#ifndef QUORATE_BASE_CALL_CONTEXT_H_
#define QUORATE_BASE_CALL_CONTEXT_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "quorate/environment.h"

namespace quorate {

// Selects the topics that a client may use. Some requests don't name their topics. Examples are a request for all
// topics, a fetch within a fetch session, and a subscription by regular expression. The handlers of those requests
// apply this filter to the topics that they find. Thread-safe.
struct TopicFilter {
  std::function<bool(absl::string_view topic)> allows = {};
  uint64_t version = 0;  // changes whenever the ACLs change
};
// A null filter allows every topic.
inline bool Allows(const std::shared_ptr<const TopicFilter>& filter, absl::string_view topic) {
  return filter == nullptr || filter->allows(topic);
}

struct CallContext {
  Instant deadline = Instant::Infinite();    // the client stops waiting at this time
  std::string listener;                      // the listener that received the request
  std::string client_id;                     // as the client sent it; may be empty
  std::string client_address;                // "127.0.0.1:54321", for logs and for matching ACLs
  std::string principal = "User:ANONYMOUS";  // the user who made the request
  bool forwarded = false;                    // another node forwarded the request, so it must not be forwarded again
  // True if the request comes from the node itself, or from the application that embeds the node. No ACL restricts such
  // a request. A network client can't set this flag.
  bool as_node = false;
  bool on_controller_listener = false;
  // True if the client is anonymous, on a listener where it may then neither act as a node nor administer.
  bool is_restricted = false;
  // True if the client is too old to understand THROTTLING_QUOTA_EXCEEDED. If such a client exceeds its controller
  // mutation quota, the request waits instead of failing.
  bool waits_for_quota = false;
  std::shared_ptr<const TopicFilter> topic_filter = {};  // set when the request is authorized
};

}  // namespace quorate

#endif  // QUORATE_BASE_CALL_CONTEXT_H_
