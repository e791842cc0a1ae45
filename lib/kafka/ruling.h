// File: kafka/ruling.h
//
// The steps from which the rules in access_rules.cc are made. They chain, and do nothing once the request is refused:
//
//   ruling.Need(kRead, Resource::Group(request.group_id)).EachTopic(kRead, &Request::topics, &Response::topics);
//
// One thread.
#ifndef QUORATE_KAFKA_RULING_H_
#define QUORATE_KAFKA_RULING_H_

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "groups/requests.h"
#include "kafka/fill_error.h"
#include "kafka/guard.h"
#include "kafka/handlers.h"
#include "security/authorizer.h"

namespace quorate::kafka {

// The part that doesn't depend on the API.
class AnyRuling {
 public:
  AnyRuling(const GuardParts& guard_parts, const security::Access& client, const std::shared_ptr<Exchange>& exchange)
      : parts(guard_parts), access(client), call(exchange->call), exchange_(exchange) {}

  // kNone, or the error of the resource's type. A refusal is logged.
  [[nodiscard]] wire::ErrorCode Judge(AclOperation operation, security::Resource resource) const {
    return wire::ErrorCode{KafkaErrorOf(access.Check(operation, resource))};
  }
  // The same for an item that names a topic. An unknown id is refused here, because the handler's newer image may know
  // it.
  template <typename Topic>
  [[nodiscard]] wire::ErrorCode JudgeTopic(AclOperation operation, const Topic& topic) {
    if constexpr (requires { topic.topic_id; }) {
      if (!topic.topic_id.is_zero()) {
        const std::optional<TopicInfo> found = image().FindTopic(TopicId(topic.topic_id));
        return found.has_value() ? Judge(operation, security::Resource::Topic(found->name)) : wire::kUnknownTopicId;
      }
    }
    if constexpr (requires { topic.name; }) {
      return Judge(operation, security::Resource::Topic(topic.name));
    } else {
      return Judge(operation, security::Resource::Topic(topic.topic));
    }
  }
  // Logs no refusal, because a client without this right may still pass the other checks.
  [[nodiscard]] bool HasOnCluster(AclOperation operation) const {
    return access.Allows(operation, security::Resource::Cluster());
  }
  const MetadataImage& image() {
    if (image_ == nullptr) image_ = parts.image();
    return *image_;
  }
  [[nodiscard]] bool has_responded() const { return has_responded_; }

  const GuardParts& parts;
  const security::Access& access;
  Call& call;

 protected:
  const std::shared_ptr<Exchange>& exchange_;
  MetadataImagePtr image_;
  bool has_responded_ = false;
};

// Adds Kafka's message to a response or item that has an authorization error.
template <typename Result>
void ExplainRefusal(Result* result) {
  if constexpr (requires { result->error_message; }) {
    for (const AclResourceType type : {AclResourceType::kTopic, AclResourceType::kGroup, AclResourceType::kCluster,
                                       AclResourceType::kTransactionalId}) {
      const absl::Status error = security::AuthorizationError(type);
      if (KafkaErrorOf(error) == result->error_code) result->error_message = std::string(error.message());
    }
  }
}

template <typename RequestType, typename ResponseType>
class Ruling : public AnyRuling {
 public:
  using Request = RequestType;
  using Response = ResponseType;

  Ruling(const AnyRuling& base, Request* decoded) : AnyRuling(base), request(*decoded) {}

  // Refuses the whole request unless the operation is allowed.
  Ruling& Need(AclOperation operation, security::Resource resource = security::Resource::Cluster()) {
    if (has_responded_) return *this;
    if (const wire::ErrorCode error = Judge(operation, resource); error != wire::kNone)
      Respond(Refusal(request, error));
    return *this;
  }

  // Takes the items to which `judge` gives an error out of the request, and appends their results to the response.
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
  // For a list of the names of groups or transactional ids.
  template <typename Result>
  Ruling& EachName(AclOperation operation, AclResourceType type, std::vector<std::string> Request::*names,
                   std::vector<Result> Response::*results) {
    return Each(names, results, [&](const std::string& name) { return Judge(operation, {type, name}); });
  }

  // `change` gets the handler's response, on any thread, after the earlier amendments. It outlives the ruling.
  template <typename Change>
  Ruling& Amend(Change change) {
    if (has_responded_) return *this;
    exchange_->amendments.emplace_back(
        [change = std::move(change)](void* response) mutable { change(*static_cast<Response*>(response)); });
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
    Response response;
    if constexpr (std::is_constructible_v<groups::Request, Request>) {
      response = std::get<Response>(groups::Refuse(refused, call.version(), error));
    } else {
      FillError(refused, error, &response);
    }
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

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_RULING_H_
