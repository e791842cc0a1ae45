// File: cluster/server/ruling.h
//
// A Ruling authorizes one request. An API's access rule, which stands beside its handler, is a chain of calls to a
// Ruling's methods. Once the request is refused, the remaining calls do nothing:
//
//   r.Need(kRead, Resource::Group(r.request.group_id)).EachTopic(kRead, &Request::topics, &Response::topics);
//
// A rule checks in the same order as Kafka. It runs before the request's handler, so that a response can't reveal
// whether a forbidden resource exists. A super user's requests skip the rules.
//
// Only one thread may use a Ruling.
#ifndef QUORATE_CLUSTER_SERVER_RULING_H_
#define QUORATE_CLUSTER_SERVER_RULING_H_

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "cluster/server/api_table.h"
#include "cluster/server/fill_error.h"
#include "cluster/server/guard.h"
#include "security/authorizer.h"

namespace quorate::kafka {

using enum AclOperation;
using security::Access;
using security::Resource;

// The part of a Ruling that doesn't depend on the API.
class AnyRuling {
 public:
  AnyRuling(const GuardParts& guard_parts, const Access& client, const std::shared_ptr<Exchange>& exchange)
      : parts(guard_parts), access(client), call(exchange->call), exchange_(exchange) {}

  // Returns kNone, or the authorization error for the resource's type. A refusal is logged.
  [[nodiscard]] wire::ErrorCode Judge(AclOperation operation, Resource resource) const;
  // Like Judge, for a request item that names a topic. ACLs refer to topics by name, so an unknown topic id can't be
  // checked, and its item is refused. If the item were let through, the handler might find the topic in newer metadata,
  // and serve it without an ACL check.
  template <typename Topic>
  [[nodiscard]] wire::ErrorCode JudgeTopic(AclOperation operation, const Topic& topic) {
    if constexpr (requires { topic.topic_id; }) {
      if (!topic.topic_id.is_zero()) return JudgeTopicId(operation, topic.topic_id);
    }
    if constexpr (requires { topic.name; }) {
      return Judge(operation, Resource::Topic(topic.name));
    } else {
      return Judge(operation, Resource::Topic(topic.topic));
    }
  }
  // Whether the client may perform `operation` on the cluster. A refusal isn't logged, because the client may still be
  // authorized by a later check.
  [[nodiscard]] bool HasOnCluster(AclOperation operation) const {
    return access.Allows(operation, Resource::Cluster());
  }
  const MetadataImage& image();
  [[nodiscard]] bool has_responded() const { return has_responded_; }

  const GuardParts& parts;
  const Access& access;
  Call& call;

 protected:
  [[nodiscard]] wire::ErrorCode JudgeTopicId(AclOperation operation, const Uuid& id);

  const std::shared_ptr<Exchange>& exchange_;
  MetadataImagePtr image_;
  bool has_responded_ = false;
};

// Returns Kafka's text for an authorization error, and nullopt for any other error.
std::optional<std::string> RefusalText(wire::ErrorCode error);

// If a response or one of its items has an authorization error, sets the error message to Kafka's text for that error.
template <typename Result>
void ExplainRefusal(Result* result) {
  if constexpr (requires { result->error_message; }) {
    if (std::optional<std::string> text = RefusalText(result->error_code)) result->error_message = *std::move(text);
  }
}

// Makes the response that refuses a whole request. The group APIs have a specialization beside their routing, because
// their coordinator knows where each version carries an error.
template <typename Request>
struct Refuser {
  static typename Request::Response Refuse(const Request& request, int16_t /*version*/, wire::ErrorCode error) {
    typename Request::Response response;
    FillError(request, error, &response);
    return response;
  }
};

template <typename RequestType>
class Ruling : public AnyRuling {
 public:
  using Request = RequestType;
  using Response = typename Request::Response;

  Ruling(const AnyRuling& base, Request* decoded) : AnyRuling(base), request(*decoded) {}

  // Refuses the whole request unless the operation is allowed.
  Ruling& Need(AclOperation operation, Resource resource = Resource::Cluster()) {
    if (has_responded_) return *this;
    if (const wire::ErrorCode error = Judge(operation, resource); error != wire::kNone)
      Respond(Refusal(request, error));
    return *this;
  }

  // Calls `judge` on each item. A refused item is removed from the request, and its error is appended to the response.
  template <typename Item, typename Result, typename ItemJudge>
  Ruling& Each(std::vector<Item> Request::*items, std::vector<Result> Response::*results, ItemJudge judge) {
    if (has_responded_) return *this;
    std::vector<Result> refused;
    const size_t removed = std::erase_if(request.*items, [&](const Item& item) {
      const wire::ErrorCode error = judge(item);
      if (error == wire::kNone) return false;
      Request part;
      (part.*items).push_back(item);
      Response response = RefusalOfItems(part, error);
      for (Result& result : response.*results) ExplainRefusal(&refused.emplace_back(std::move(result)));
      return true;
    });
    if (removed == 0) return *this;
    Amend([results, refused = std::move(refused)](Response& response) mutable {
      std::move(refused.begin(), refused.end(), std::back_inserter(response.*results));
    });
    if ((request.*items).empty()) Respond(Response());
    return *this;
  }
  template <typename Item, typename Result>
  Ruling& EachTopic(AclOperation operation, std::vector<Item> Request::*topics,
                    std::vector<Result> Response::*results) {
    return Each(topics, results, [this, operation](const Item& topic) { return this->JudgeTopic(operation, topic); });
  }
  // Like Each, for a list of group ids or transactional ids.
  template <typename Result>
  Ruling& EachName(AclOperation operation, AclResourceType type, std::vector<std::string> Request::*names,
                   std::vector<Result> Response::*results) {
    return Each(names, results, [&](const std::string& name) { return Judge(operation, {type, name}); });
  }

  // Registers the function `change`, which will edit the handler's response. The functions run in the order of
  // their registration. They run when the handler responds, possibly on another thread, so `change` must not refer to
  // this Ruling.
  template <typename Change>
  Ruling& Amend(Change change) {
    if (has_responded_) return *this;
    exchange_->Amend<Response>(std::move(change));
    return *this;
  }

  void Respond(Response response) {
    has_responded_ = true;
    Reply<Response> reply(exchange_);
    if constexpr (std::is_same_v<Request, wire::ProduceRequest>) {
      if (request.acks == 0) return std::move(reply).Close("a Produce with acks=0 wasn't authorized");
    }
    std::move(reply)(std::move(response));
  }

  [[nodiscard]] Response Refusal(const Request& refused, wire::ErrorCode error) const {
    Response response = Refuser<Request>::Refuse(refused, call.version(), error);
    ExplainRefusal(&response);
    return response;
  }

  Request& request;

 private:
  [[nodiscard]] Response RefusalOfItems(const Request& part, wire::ErrorCode error) const {
    if constexpr (std::is_same_v<Request, wire::OffsetDeleteRequest>) {
      Response response;
      FillError(part, error, &response);
      return response;
    } else {
      return Refusal(part, error);
    }
  }
};

// ---- Common rules ---------------------------------------------------------------------------------------------------

template <AclOperation kOperation, typename Request>
void OnCluster(Ruling<Request>& r) {
  r.Need(kOperation);
}

template <AclOperation kOperation, typename Request>
void OnGroup(Ruling<Request>& r) {
  r.Need(kOperation, Resource::Group(r.request.group_id));
}

template <AclOperation kOperation, typename Request>
void OnTransactionalId(Ruling<Request>& r) {
  r.Need(kOperation, Resource::TransactionalId(r.request.transactional_id));
}

template <AclOperation kOperation, typename Request>
void OnEachTopic(Ruling<Request>& r) {
  r.EachTopic(kOperation, &Request::topics, &Request::Response::topics);
}

// `operations` is a response's bit mask of authorized operations. The handler sets the bit of every operation that
// exists for the resource's type. This function clears the bits of the operations that the client may not perform.
void Narrow(const Access& access, Resource resource, int32_t* operations);
void NarrowForCluster(const Access& access, int32_t* operations);

template <typename Topic>
void NarrowForTopics(const Access& access, std::vector<Topic>* topics) {
  for (Topic& topic : *topics) {
    if (topic.name.has_value()) Narrow(access, Resource::Topic(*topic.name), &topic.topic_authorized_operations);
  }
}

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_RULING_H_
