#include "broker/oauth/key_ring.h"

#include <algorithm>
#include <atomic>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/mutex.h"
#include "base/recent_problems.h"
#include "base/utf8.h"
#include "broker/oauth/jwt.h"
#include "broker/oauth/refresher.h"
#include "net/monotonic.h"
#include "quorate/status.h"

namespace quorate::oauth {
namespace {

// A login waits this long for the keys. It is less than the clients' and the listeners' default timeouts.
constexpr absl::Duration kKeyWaitMax = absl::Seconds(5);
constexpr absl::Duration kKeyFileInterval = absl::Seconds(5);
constexpr size_t kShownIdsBytesMax = 500;

class KeyRing final : public security::TokenVerifier {
 public:
  KeyRing(const OAuthServerOptions& options, Clock* clock, std::shared_ptr<LogSink> log_sink)
      : options_(options), clock_(clock), log_sink_(std::move(log_sink)), refresher_(options.key_set) {}
  ~KeyRing() override { Stop(); }

  absl::Status Start() {
    absl::Status status = CheckTokenSupport();
    status.Update(refresher_.client().status());
    if (status.ok() && refresher_.client().reads_file()) {
      status = Load();
      const std::shared_ptr<const KeySet> keys = Keys();
      if (keys != nullptr && keys->ids().empty()) status = absl::NotFoundError("it has no key that can verify a token");
    }
    if (status.ok()) return refresher_.Start([this] { return Refresh(); });
    return MakeError(
        Reason::kInvalidArgument, Outcome::kNotApplied,
        absl::StrCat("the keys of ", refresher_.client().shown_url(), " are unusable: ", status.message()));
  }

  std::function<bool()> FetchKeyOf(absl::string_view token) override {
    const absl::StatusOr<std::string> id = KeyIdOf(token);
    if (!id.ok() || Knows(*id)) return nullptr;
    return [this, id = *id, ticket = refresher_.Request(), deadline = net::MonotonicNow() + kKeyWaitMax] {
      return !Knows(id) && refresher_.IsPending(ticket) && net::MonotonicNow() < deadline;
    };
  }

  absl::StatusOr<security::VerifiedToken> Verify(absl::string_view token) override {
    const absl::StatusOr<std::string> id = KeyIdOf(token);
    if (!id.ok()) return id.status();
    const std::shared_ptr<const KeySet> keys = Keys();
    const absl::StatusOr<std::string> claims =
        keys == nullptr ? security::IssuerFailure("the issuer's keys haven't arrived, or are too old")
                        : keys->SignedClaims(token);
    if (!claims.ok()) {
      // Not every caller can wait for FetchKeyOf, and some issuers keep the id when they replace a key.
      refresher_.Request();
      return claims.status();
    }
    absl::StatusOr<security::VerifiedToken> verified = CheckClaims(*claims, options_, clock_->WallNow());
    const Instant now = clock_->Now();
    const MutexLock lock(mutex_);
    verdict_ = verified.status();
    judged_at_ = now;
    return verified;
  }

  KeyState key_state() override {
    const std::shared_ptr<const KeySet> keys = Keys();
    const Instant now = clock_->Now();
    const MutexLock lock(mutex_);
    KeyState state{.has_keys = keys != nullptr && !keys->ids().empty(), .had_keys = had_keys_};
    if (!problem_.empty())
      state.failure = absl::StrCat("no keys from ", refresher_.client().shown_url(), ": ", problem_);
    if (now - judged_at_ < RecentProblems::kLapse) state.refusal = std::string(verdict_.message());
    return state;
  }

  void Stop() override {
    stopping_ = true;
    refresher_.Stop();
  }

 private:
  // Returns null if there are no keys that may be used.
  std::shared_ptr<const KeySet> Keys() {
    const Instant now = clock_->Now();
    const MutexLock lock(mutex_);
    return now - fetched_at_ > options_.keys_age_max ? nullptr : keys_;
  }

  bool Knows(const std::string& id) {
    const std::shared_ptr<const KeySet> keys = Keys();
    return keys != nullptr && keys->Contains(id);
  }

  absl::StatusOr<absl::Duration> Refresh() {
    const absl::Status status = Load();
    std::string before;
    {
      const MutexLock lock(mutex_);
      before = std::exchange(problem_, std::string(status.message()));
    }
    if (status.ok()) {
      if (!before.empty()) Log(LogLevel::kInfo, "oauth_keys_recovered", "");
      const bool is_file = refresher_.client().reads_file();
      return is_file ? std::min(options_.refresh_interval, kKeyFileInterval) : options_.refresh_interval;
    }
    if (!stopping_ && before != status.message()) {
      Log(LogLevel::kWarning, "oauth_keys_failed",
          absl::StrCat(" kept=", Keys() == nullptr ? "none" : "previous", " error=", QuotedText(status.message())));
    }
    return status;
  }

  absl::Status Load() {
    absl::StatusOr<IssuerClient::Document> document = refresher_.client().Fetch();
    if (!document.ok()) return document.status();
    if (document->status != 200) return absl::UnavailableError(absl::StrCat("the HTTP status is ", document->status));
    std::shared_ptr<const KeySet> changed;
    if (text_.empty() || document->body != text_) {
      absl::StatusOr<KeySet> parsed = KeySet::Parse(document->body);
      if (!parsed.ok()) return parsed.status();
      changed = std::make_shared<const KeySet>(*std::move(parsed));
      text_ = std::move(document->body);
    }
    const Instant now = clock_->Now();
    {
      const MutexLock lock(mutex_);
      if (changed != nullptr) keys_ = changed;
      had_keys_ = had_keys_ || !keys_->ids().empty();
      fetched_at_ = now;
    }
    if (changed == nullptr) return absl::OkStatus();
    const std::string ids = absl::StrJoin(changed->ids(), ",");
    Log(ids.empty() ? LogLevel::kWarning : LogLevel::kInfo, "oauth_keys_loaded",
        absl::StrCat(" keys=", QuotedText(ids.substr(0, kShownIdsBytesMax))));
    return absl::OkStatus();
  }

  void Log(LogLevel level, absl::string_view event, absl::string_view rest) {
    log_sink_->Write(level, "oauth",
                     absl::StrCat("event=", event, " url=", QuotedText(refresher_.client().shown_url()), rest));
  }

  const OAuthServerOptions options_;
  Clock* const clock_;
  const std::shared_ptr<LogSink> log_sink_;
  std::atomic<bool> stopping_{false};
  std::string text_;  // the source of `keys_`; only the thread that fetches uses it

  Mutex mutex_;
  std::shared_ptr<const KeySet> keys_ QUORATE_GUARDED_BY(mutex_);
  Instant fetched_at_ QUORATE_GUARDED_BY(mutex_);
  bool had_keys_ QUORATE_GUARDED_BY(mutex_) = false;
  std::string problem_ QUORATE_GUARDED_BY(mutex_);   // why the last fetch failed
  absl::Status verdict_ QUORATE_GUARDED_BY(mutex_);  // on the claims of the last token with a valid signature
  Instant judged_at_ QUORATE_GUARDED_BY(mutex_);

  Refresher refresher_;
};

}  // namespace

absl::StatusOr<std::shared_ptr<security::TokenVerifier>> StartKeyRing(const OAuthServerOptions& options, Clock* clock,
                                                                      std::shared_ptr<LogSink> log_sink) {
  auto ring = std::make_shared<KeyRing>(options, clock, std::move(log_sink));
  if (absl::Status started = ring->Start(); !started.ok()) return started;
  return ring;
}

}  // namespace quorate::oauth
