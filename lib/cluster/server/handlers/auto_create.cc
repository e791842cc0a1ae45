#include "cluster/server/handlers/auto_create.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/utf8.h"
#include "cluster/server/handlers/errors.h"
#include "cluster/server/handlers/listener_view.h"
#include "cluster/server/replica_client.h"
#include "config/option_fields.h"
#include "config/topic_settings.h"
#include "metadata/hosting.h"
#include "wire/messages/configs.h"

namespace quorate::kafka {
namespace {

// How long a request waits for one slice of its topics. Most topics are created within milliseconds, so a short wait
// usually saves the client a retry.
constexpr int32_t kCreationWaitMaxMs = 500;
// After this time, the client's next request creates the remaining topics.
constexpr absl::Duration kSlicingTimeMax = absl::Seconds(5);
constexpr size_t kSliceTopicsMax = 500;
constexpr absl::Duration kSettingsWaitMax = absl::Seconds(2);

// Sends the topics to the controller in slices, one at a time, because the controller refuses a request as a whole if
// it takes too many metadata records. Only the controller knows its default number of partitions, so a refused slice is
// halved.
class SlicedCreation : public std::enable_shared_from_this<SlicedCreation> {
 public:
  SlicedCreation(const Backend& backend, const Call& call, controller::CreateTopicsRequest all, AfterCreation then)
      : backend_(backend),
        call_(call),
        topics_(std::move(all.topics)),
        end_(backend.clock->Now() + kSlicingTimeMax),
        then_(std::move(then)) {}

  void SendSlice() {
    if (next_ == topics_.size() || backend_.clock->Now() >= end_) return Finish();
    context_ = WithTimeout(backend_, call_, kCreationWaitMaxMs);
    // An internal topic is created with the broker's own permissions, so the client needn't have the right to create.
    context_.as_node = topics_.size() == 1 && IsInternalTopic(topics_.front().name);
    context_.is_restricted = false;  // as in the rule of Metadata
    slice_ = std::min(slice_, topics_.size() - next_);
    controller::CreateTopicsRequest request;
    for (size_t i = 0; i < slice_; ++i) request.topics.push_back(topics_[next_ + i]);
    // The context is copied, because the response may start the next slice before Call returns.
    backend_.requests->Call(
        std::move(request), CallContext(context_),
        [self = shared_from_this()](const absl::StatusOr<controller::CreateTopicsResponse>& response) {
          response.ok() ? self->OnResponse(*response) : self->OnFailure(response.status());
        });
  }

 private:
  void OnResponse(const controller::CreateTopicsResponse& response) {
    for (const auto& topic : response.topics) Note(topic.name, topic.status);
    next_ += slice_;
    SendSlice();
  }

  void OnFailure(const absl::Status& failure) {
    if (ErrorCodeOf(failure) == wire::kPolicyViolation && slice_ > 1) {
      slice_ /= 2;
      return SendSlice();
    }
    for (; next_ < topics_.size(); ++next_) Note(topics_[next_].name, failure);
    Finish();
  }

  void Note(const std::string& topic, const absl::Status& status) {
    const wire::ErrorCode error = ErrorCodeOf(status);
    if (error == wire::kNone || error == wire::kTopicAlreadyExists || error == wire::kRequestTimedOut) return;
    // Other causes pass, such as a lack of brokers, so the client must keep asking.
    if (error == wire::kPolicyViolation || error == wire::kInvalidTopicException) refused_[topic] = error;
    // The remaining causes lie with the client, or have health rules of their own.
    if (error == wire::kInvalidReplicationFactor || error == wire::kPolicyViolation)
      NoteFailedCreation(backend_, topic, status.message());
    if (failures_++ == 0) first_failure_ = {topic, status};
  }

  void Finish() {
    if (failures_ > 0) LogFailedCreation(backend_, first_failure_.first, failures_, first_failure_.second.message());
    backend_.requests->FreshImage(
        context_, [self = shared_from_this()](const absl::StatusOr<requests::FreshImage>& fresh) {
          const MetadataImagePtr image = fresh.ok() ? fresh->image : self->backend_.requests->Image();
          std::move(self->then_)(*image, std::move(self->refused_));
        });
  }

  const Backend backend_;
  const Call& call_;
  const std::vector<controller::CreateTopicsRequest::Topic> topics_;
  const Instant end_;
  AfterCreation then_;
  CallContext context_;  // of the latest slice
  size_t next_ = 0;
  size_t slice_ = kSliceTopicsMax;
  RefusedTopics refused_;
  size_t failures_ = 0;
  std::pair<std::string, absl::Status> first_failure_;
};

// Returns what the described broker's file sets.
absl::StatusOr<config::Values> FileSettingsIn(const wire::DescribeConfigsResponse& response) {
  if (response.results.empty()) return absl::UnavailableError("the response is empty");
  const auto& result = response.results.front();
  if (result.error_code == wire::kClusterAuthorizationFailed) return absl::PermissionDeniedError("");
  if (result.error_code != wire::kNone) return absl::UnavailableError(result.error_message.value_or(""));
  config::Values file;
  for (const auto& described : result.configs) {
    for (const auto& setting : described.synonyms) {
      if (setting.source == static_cast<int8_t>(config::Source::kFile) && setting.value.has_value())
        file.emplace(setting.name, *setting.value);
    }
  }
  return file;
}

}  // namespace

void WithCreationSettings(const Backend& backend, std::string topic,
                          absl::AnyInvocable<void(const Backend* creator) &&> then) {
  if (backend.record_hosts == nullptr) return std::move(then)(&backend);
  NodeId host = kNoNode;
  backend.requests->Image()->ForEachBroker([&](const BrokerInfo& broker) {
    if (broker.active() && metadata::CanHost(broker, TopicKind::kRecords)) host = broker.id;
    return host == kNoNode;
  });
  if (host == kNoNode) {
    LogFailedCreation(backend, topic, 1, "no broker with Kafka topics is running");
    return std::move(then)(nullptr);
  }
  wire::DescribeConfigsRequest request;
  request.include_synonyms = true;
  auto& resource = request.resources.emplace_back();
  resource.resource_type = static_cast<int8_t>(metadata::ConfigResourceType::kBroker);
  resource.resource_name = absl::StrCat(host.value());
  auto described = [creator = backend, host, topic = std::move(topic), then = std::move(then)](
                       const absl::StatusOr<broker::Received<wire::DescribeConfigsResponse>>& answer) mutable {
    const absl::StatusOr<config::Values> file = answer.ok() ? FileSettingsIn(*answer->response) : answer.status();
    // A node needs no more than CLUSTER_ACTION to work.
    if (absl::IsPermissionDenied(file.status())) return std::move(then)(&creator);
    if (!file.ok()) {
      LogFailedCreation(
          creator, topic, 1,
          absl::StrCat("the settings of broker ", host.value(), " are unknown: ", file.status().message()));
      return std::move(then)(nullptr);
    }
    creator.properties = &*file;
    const auto enabled = file->find("auto.create.topics.enable");
    if (enabled != file->end() && absl::EqualsIgnoreCase(enabled->second, "false")) creator.auto_create_topics = false;
    creator.auto_create_topics_max = static_cast<size_t>(config::BrokerNumber(*file, "quorate.auto.create.topics.max"));
    std::move(then)(&creator);
  };
  backend.record_hosts->DescribeConfigs(host, request, kSettingsWaitMax, std::move(described));
}

void CreateTopicsAndThen(const Backend& backend, const Call& call, controller::CreateTopicsRequest creation,
                         AfterCreation then) {
  std::make_shared<SlicedCreation>(backend, call, std::move(creation), std::move(then))->SendSlice();
}

// All groups or transactions depend on an internal topic, so no other topic hides its failure.
void NoteFailedCreation(const Backend& backend, const std::string& topic, absl::string_view why) {
  backend.problems->Note(backend.clock->Now(),
                         MakeProblem("auto_create_failed", absl::StrCat("a client needs the topic ", topic,
                                                                        ", which can't be created: ", why)),
                         IsInternalTopic(topic) ? topic : "", [requests = backend.requests, topic] {
                           return !requests->Image()->FindTopic(topic).has_value();
                         });
}

void LogFailedCreation(const Backend& backend, absl::string_view example, size_t count, absl::string_view why) {
  if (!backend.log_throttle->Allow(absl::StrCat("create ", example), backend.clock->Now())) return;
  backend.log_sink->Write(
      LogLevel::kWarning, "kafka",
      absl::StrCat("event=auto_create_failed topic=", example, " topics=", count, " cause=", QuotedText(why)));
}

}  // namespace quorate::kafka
