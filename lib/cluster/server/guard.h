// File: cluster/server/guard.h
//
// The guard sees each decoded request before the request's handler runs. The guard applies the client's quotas, and
// then checks the ACLs. If the node has neither an authorizer nor quotas, the guard costs only a few memory reads.
//
// Thread-safe.
#ifndef QUORATE_CLUSTER_SERVER_GUARD_H_
#define QUORATE_CLUSTER_SERVER_GUARD_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quorate/environment.h"
#include "quorate/metadata.h"
#include "wire/api.h"

namespace quorate::security {
class Access;
class Authorizer;
class Quotas;
}  // namespace quorate::security
namespace quorate::wire {
struct FetchRequest;
struct ProduceRequest;
struct ShareFetchRequest;
}  // namespace quorate::wire

namespace quorate::kafka {

class AnyRuling;
struct Call;
class Exchange;
template <typename Request>
class Ruling;

// The guard's dependencies. `clock` must outlive the ApiTable that uses the guard.
struct GuardParts {
  std::shared_ptr<security::Authorizer> authorizer = {};  // if null, everything is allowed
  std::shared_ptr<security::Quotas> quotas = {};          // if null, no client is throttled
  std::function<MetadataImagePtr()> image = {};
  Clock* clock = nullptr;
  // Null if this node serves no Fetch.
  std::function<void(const Call& call, int32_t session_id)> close_fetch_session = {};
  bool auto_create_topics = true;
  std::string inter_broker_listener = {};
};

// Checks the ACLs for one API. A rule removes the unauthorized items from the request, and arranges for the response to
// report them as errors.
class AccessRule {
 public:
  // A rule that checks nothing. Only kAnyone and kByRow are such rules.
  struct Unchecked {};
  explicit constexpr AccessRule(Unchecked /*unchecked*/) {}

  // Returns false if the rule has already completed the request.
  bool Apply(const GuardParts& parts, const security::Access& access, const std::shared_ptr<Exchange>& exchange,
             void* request) const;

 protected:
  template <typename Request>
  explicit AccessRule(void (&steps)(Ruling<Request>&))
      : steps_(reinterpret_cast<AnySteps>(&steps)), run_(&Run<Request>) {}

 private:
  using AnySteps = void (*)();

  template <typename Request>
  static bool Run(AnySteps steps, const AnyRuling& base, void* request) {
    Ruling<Request> ruling(base, static_cast<Request*>(request));
    reinterpret_cast<void (*)(Ruling<Request>&)>(steps)(ruling);
    return !ruling.has_responded();
  }

  AnySteps steps_ = nullptr;
  bool (*run_)(AnySteps steps, const AnyRuling& base, void* request) = nullptr;
};

// For an API that needs no permission.
inline constexpr AccessRule::Unchecked kAnyone;
// For an API whose handler only forwards the request to lib/cluster/requests. The request's row there says what it
// needs.
inline constexpr AccessRule::Unchecked kByRow;

// The rule for one type of request: kAnyone, kByRow, or a function (cluster/server/ruling.h). It has no default value,
// so that no API can be served without a rule.
template <typename Request>
class Permission : public AccessRule {
 public:
  Permission(Unchecked unchecked) : AccessRule(unchecked) {}          // NOLINT(google-explicit-constructor)
  Permission(void (&steps)(Ruling<Request>&)) : AccessRule(steps) {}  // NOLINT(google-explicit-constructor)
};

// Whether the request carries a follower's replica id, in ReplicaId or in ReplicaState.
bool IsFromFollower(const wire::FetchRequest& request);

// A cache of the topics that one connection is authorized to write to. A Produce request needs no ACL lookup if all its
// topics are cached. Only the connection's I/O thread may use the cache.
class WritableTopics {
 public:
  [[nodiscard]] bool Covers(uint64_t acls_version, const std::string& principal,
                            const wire::ProduceRequest& request) const;
  // Caches the request's topics. The access rule must already have removed the unauthorized topics.
  void Add(uint64_t acls_version, const std::string& principal, const wire::ProduceRequest& request);

 private:
  [[nodiscard]] bool Has(const Uuid& id, const std::string& name) const;

  uint64_t acls_version_ = 0;
  std::string principal_;
  std::vector<std::pair<Uuid, std::string>> topics_;  // (topic id, topic name); a request sets only one of the two
};

class Guard {
 public:
  explicit Guard(GuardParts parts) : parts_(std::move(parts)) {}

  [[nodiscard]] bool has_authorizer() const { return parts_.authorizer != nullptr; }

  // Applies quotas and ACLs to one request. `request` points to the decoded request, such as a wire::ProduceRequest.
  // Returns false if the guard has already completed the request. In that case the handler must not run.
  bool Admit(const AccessRule& rule, const std::shared_ptr<Exchange>& exchange, void* request) const;

  // A Stopwatch measures its own lifetime, and charges that time to the client's request_percentage quota.
  class Stopwatch {
   public:
    Stopwatch(const Guard& guard, const Call& call);
    ~Stopwatch();
    Stopwatch(const Stopwatch&) = delete;
    Stopwatch& operator=(const Stopwatch&) = delete;

   private:
    const Guard& guard_;
    const Call& call_;
    std::optional<Instant> began_;
  };

 private:
  void ApplyQuotas(Exchange* exchange, void* request) const;
  void LimitFetch(Exchange* exchange, wire::FetchRequest* request) const;
  void LimitShareFetch(Exchange* exchange, wire::ShareFetchRequest* request) const;
  // Whether the request's sender is exempt from quotas. `claims_broker` is true if the request has a follower's replica
  // id.
  [[nodiscard]] bool IsExempt(const Call& call, bool claims_broker) const;

  const GuardParts parts_;
};

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_GUARD_H_
