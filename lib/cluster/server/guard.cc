#include "cluster/server/guard.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/numbers.h"
#include "absl/strings/strip.h"
#include "cluster/server/api_table.h"
#include "cluster/server/ruling.h"
#include "security/authorizer.h"
#include "security/quotas.h"
#include "wire/messages/fetch.h"
#include "wire/messages/produce.h"
#include "wire/messages/share_fetch.h"

namespace quorate::kafka {
namespace {

using security::QuotaKind;

// These limits bound the size of a connection's WritableTopics. 249 is Kafka's limit on the length of a topic name.
constexpr size_t kWritableTopicsMax = 32;
constexpr size_t kWritableNameBytesMax = 249;

// Returns true if the call's client id has one of the two forms that nodes use. A consumer that runs inside a node's
// process uses "consumer-in-broker-<node id>". A node's other connections, such as a follower's, use
// "broker-<node id>".
bool HasClientIdOfNode(const Call& call) {
  absl::string_view id = call.context.client_id;
  absl::ConsumePrefix(&id, "consumer-in-");
  int32_t node = 0;
  return absl::ConsumePrefix(&id, kBrokerClientId) && absl::SimpleAtoi(id, &node);
}

template <typename Response>
uint64_t RecordBytesOf(const Response& response) {
  uint64_t bytes = 0;
  for (const auto& topic : response.responses) {
    for (const auto& partition : topic.partitions) bytes += SizeOf(partition.records);
  }
  return bytes;
}

}  // namespace

bool AccessRule::Apply(const GuardParts& parts, const security::Access& access,
                       const std::shared_ptr<Exchange>& exchange, void* request) const {
  if (run_ == nullptr) return true;
  // If the authorizer isn't ready yet, close the connection. Every kind of client retries after a disconnect. An error
  // response isn't an option, because many APIs have no retriable error.
  if (const absl::Status early = access.readiness(); !early.ok()) {
    exchange->Close(early.message());
    return false;
  }
  return run_(steps_, AnyRuling(parts, access, exchange), request);
}

bool IsFromFollower(const wire::FetchRequest& request) {
  return request.replica_id >= 0 || request.replica_state.replica_id >= 0;
}

bool WritableTopics::Has(const Uuid& id, const std::string& name) const {
  return std::any_of(topics_.begin(), topics_.end(),
                     [&](const auto& topic) { return topic.first == id && topic.second == name; });
}

bool WritableTopics::Covers(uint64_t acls_version, const std::string& principal,
                            const wire::ProduceRequest& request) const {
  return acls_version == acls_version_ && principal == principal_ && !request.transactional_id.has_value() &&
         std::all_of(request.topic_data.begin(), request.topic_data.end(),
                     [this](const auto& topic) { return Has(topic.topic_id, topic.name); });
}

void WritableTopics::Add(uint64_t acls_version, const std::string& principal, const wire::ProduceRequest& request) {
  if (acls_version != acls_version_ || principal != principal_) {
    acls_version_ = acls_version;
    principal_ = principal;
    topics_.clear();
  }
  for (const auto& topic : request.topic_data) {
    if (topics_.size() == kWritableTopicsMax) return;
    if (topic.name.size() <= kWritableNameBytesMax && !Has(topic.topic_id, topic.name)) {
      topics_.emplace_back(topic.topic_id, topic.name);
    }
  }
}

bool Guard::Admit(const AccessRule& rule, const std::shared_ptr<Exchange>& exchange, void* request) const {
  if (parts_.quotas != nullptr) ApplyQuotas(exchange.get(), request);
  const Call& call = exchange->call;
  if (parts_.authorizer == nullptr) {
    return !call.context.is_restricted ||
           rule.Apply(parts_, security::AccessOf(nullptr, call.context, ""), exchange, request);
  }
  WritableTopics* const writable =
      call.header.api->key == wire::ApiKey::kProduce ? exchange->writable_topics() : nullptr;
  const auto* const produce = writable == nullptr ? nullptr : static_cast<const wire::ProduceRequest*>(request);
  // Read the version of the ACLs before reading the permissions. If the ACLs change between these two reads, `writable`
  // caches the topics under the old version. The next request then misses the cache, and its topics are checked again.
  const uint64_t version = parts_.authorizer->version();
  if (produce != nullptr && writable->Covers(version, call.context.principal, *produce)) return true;
  const security::Access access = parts_.authorizer->AccessOf(call.context, call.header.api->name);
  if (!access.is_unrestricted() && !rule.Apply(parts_, access, exchange, request)) return false;
  // At this point the request holds only authorized topics, because `rule` removes the unauthorized ones.
  if (produce != nullptr) writable->Add(version, call.context.principal, *produce);
  return true;
}

void Guard::ApplyQuotas(Exchange* exchange, void* request) const {
  security::Quotas& quotas = *parts_.quotas;
  const Call& call = exchange->call;
  const wire::ApiKey key = call.header.api->key;
  auto* const fetch = key == wire::ApiKey::kFetch ? static_cast<wire::FetchRequest*>(request) : nullptr;
  const bool limits_produce = key == wire::ApiKey::kProduce && quotas.Has(QuotaKind::kProduce);
  const bool limits_fetch = (fetch != nullptr || key == wire::ApiKey::kShareFetch) && quotas.Has(QuotaKind::kFetch);
  if (!limits_produce && !limits_fetch && !quotas.Has(QuotaKind::kRequestTime)) return;
  if (IsExempt(call, fetch != nullptr && IsFromFollower(*fetch))) return;
  exchange->Throttle(quotas.Record(QuotaKind::kRequestTime, call.context, 0));
  if (limits_produce) {
    exchange->Throttle(quotas.Record(QuotaKind::kProduce, call.context, static_cast<double>(call.body.size())));
  }
  if (!limits_fetch) return;
  fetch != nullptr ? LimitFetch(exchange, fetch)
                   : LimitShareFetch(exchange, static_cast<wire::ShareFetchRequest*>(request));
}

// Acquired records are sent even beyond the quota, because they would stay locked otherwise. The client then pauses.
void Guard::LimitShareFetch(Exchange* exchange, wire::ShareFetchRequest* request) const {
  const std::optional<double> bytes_max = parts_.quotas->FetchBytesMax(exchange->call.context);
  if (!bytes_max.has_value()) return;
  if (*bytes_max < request->max_bytes) request->max_bytes = static_cast<int32_t>(*bytes_max);
  exchange->Amend<wire::ShareFetchResponse>([quotas = parts_.quotas, exchange](wire::ShareFetchResponse& response) {
    exchange->Throttle(
        quotas->Record(QuotaKind::kFetch, exchange->call.context, static_cast<double>(RecordBytesOf(response))));
  });
}

void Guard::LimitFetch(Exchange* exchange, wire::FetchRequest* request) const {
  const std::optional<double> bytes_max = parts_.quotas->FetchBytesMax(exchange->call.context);
  if (!bytes_max.has_value()) return;
  if (*bytes_max < request->max_bytes) request->max_bytes = static_cast<int32_t>(*bytes_max);
  exchange->Amend<wire::FetchResponse>([quotas = parts_.quotas, close_session = parts_.close_fetch_session, exchange,
                                        is_full = request->session_epoch <= 0](wire::FetchResponse& response) {
    const security::Quotas::FetchVerdict verdict = quotas->RecordFetch(exchange->call.context, RecordBytesOf(response));
    exchange->Throttle(verdict.wait);
    if (verdict.may_send) return;
    // The response exceeds the client's quota, so drop its records. The client gets them in a later fetch, as it would
    // after a lost response.
    response.responses.clear();
    if (!is_full || response.session_id == 0) return;
    // This full fetch has created a fetch session. Clients ignore the session id in an empty response, so the client
    // will never use that session. Close the session to free its slot in the cache.
    close_session(exchange->call, std::exchange(response.session_id, 0));
  });
}

// Brokers are exempt from quotas, because a throttled broker could drop out of ISRs or be fenced. Any client can claim
// to be a broker, so the sender must also have the permission CLUSTER_ACTION.
bool Guard::IsExempt(const Call& call, bool claims_broker) const {
  if (!claims_broker && (call.context.listener != parts_.inter_broker_listener || !HasClientIdOfNode(call)))
    return false;
  return security::AccessOf(parts_.authorizer.get(), call.context, "")
      .Allows(AclOperation::kClusterAction, security::Resource::Cluster());
}

Guard::Stopwatch::Stopwatch(const Guard& guard, const Call& call) : guard_(guard), call_(call) {
  const GuardParts& parts = guard.parts_;
  if (parts.quotas != nullptr && parts.quotas->Has(QuotaKind::kRequestTime) && !guard.IsExempt(call, false)) {
    began_ = parts.clock->Now();
  }
}

Guard::Stopwatch::~Stopwatch() {
  if (!began_.has_value()) return;
  const double percent = 100 * absl::ToDoubleSeconds(guard_.parts_.clock->Now() - *began_);
  if (percent > 0) guard_.parts_.quotas->Record(QuotaKind::kRequestTime, call_.context, percent);
}

}  // namespace quorate::kafka
