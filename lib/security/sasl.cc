#include "security/sasl.h"

#include <algorithm>
#include <map>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "security/oauth_bearer.h"
#include "security/scram.h"

namespace quorate {
namespace {

SecurityProtocol ProtocolWith(bool tls, bool sasl) {
  if (sasl) return tls ? SecurityProtocol::kSaslSsl : SecurityProtocol::kSaslPlaintext;
  return tls ? SecurityProtocol::kSsl : SecurityProtocol::kPlaintext;
}

}  // namespace

absl::string_view ToString(SaslMechanism mechanism) {
  switch (mechanism) {
    case SaslMechanism::kPlain:
      return "PLAIN";
    case SaslMechanism::kScramSha256:
      return "SCRAM-SHA-256";
    case SaslMechanism::kScramSha512:
      return "SCRAM-SHA-512";
    case SaslMechanism::kOAuthBearer:
      return "OAUTHBEARER";
  }
  return "UNKNOWN";
}

absl::string_view ToString(SecurityProtocol protocol) {
  switch (protocol) {
    case SecurityProtocol::kPlaintext:
      return "PLAINTEXT";
    case SecurityProtocol::kSsl:
      return "SSL";
    case SecurityProtocol::kSaslPlaintext:
      return "SASL_PLAINTEXT";
    case SecurityProtocol::kSaslSsl:
      return "SASL_SSL";
  }
  return "UNKNOWN";
}

std::optional<SaslMechanism> ParseSaslMechanism(absl::string_view name) {
  for (const auto mechanism :
       {SaslMechanism::kPlain, SaslMechanism::kScramSha256, SaslMechanism::kScramSha512, SaslMechanism::kOAuthBearer}) {
    if (name == ToString(mechanism)) return mechanism;
  }
  return std::nullopt;
}

SecurityProtocol ClientSecurity::protocol() const { return ProtocolWith(tls.has_value(), sasl.has_value()); }

SecurityProtocol ListenerSecurity::protocol() const { return ProtocolWith(tls.has_value(), sasl.has_value()); }

const ListenerSecurity& NodeSecurity::Of(absl::string_view listener) const {
  static const auto* const plaintext = new ListenerSecurity();
  const auto found = listeners.find(listener);
  return found == listeners.end() ? *plaintext : found->second;
}

}  // namespace quorate

namespace quorate::security {
namespace {

// The size of a client's cache of salted passwords. A user has only one salt in a cluster, or two while the password
// changes.
constexpr size_t kCachedSaltsMax = 4;

absl::Status LoginRefused(absl::string_view why) {
  return MakeKafkaError(kafka_errors::kSaslAuthenticationFailed, why);
}

// PLAIN (RFC 4616) has one token: the authorization id, the user and the password, separated by zero bytes.
absl::Status CredentialWasDeleted() { return absl::AbortedError("the client's credential was deleted"); }

class PlainServer final : public SaslServer {
 public:
  explicit PlainServer(std::shared_ptr<const SaslAccounts> accounts) : accounts_(std::move(accounts)) {}

  absl::StatusOr<std::string> Step(absl::string_view token) override {
    done_ = false;
    const std::vector<absl::string_view> parts = absl::StrSplit(token, absl::MaxSplits('\0', 3));
    if (std::exchange(used_, true) || parts.size() != 3) {
      return LoginRefused("Authentication failed: Invalid SASL/PLAIN message");
    }
    user_ = std::string(parts[1]);
    if (parts[1].empty()) return LoginRefused("Authentication failed: username not specified");
    if (parts[2].empty()) return LoginRefused("Authentication failed: password not specified");
    const auto& passwords = accounts_->options().plain_accounts;
    const auto account = passwords.find(user_);
    const bool is_known = account != passwords.end();
    // Compare even for an unknown user, so that the timing doesn't reveal whether the user exists.
    if (!SecretsEqual(parts[2], is_known ? account->second : user_) || !is_known) {
      return LoginRefused("Authentication failed: Invalid username or password");
    }
    if (!parts[0].empty() && parts[0] != parts[1]) {
      return LoginRefused(
          "Authentication failed: Client requested an authorization id that is different from username");
    }
    done_ = true;
    return std::string();
  }
  [[nodiscard]] bool done() const override { return done_; }
  [[nodiscard]] const std::string& user() const override { return user_; }

 private:
  const std::shared_ptr<const SaslAccounts> accounts_;
  std::string user_;
  bool used_ = false;
  bool done_ = false;
};

class PlainClient final : public SaslClient {
 public:
  explicit PlainClient(const SaslOptions& options) : token_('\0' + options.username + '\0' + options.password) {}

  absl::StatusOr<std::string> Step(absl::string_view /*response*/) override {
    done_ = token_.empty();
    return std::exchange(token_, {});
  }
  [[nodiscard]] bool done() const override { return done_; }

 private:
  std::string token_;  // empty once it is sent
  bool done_ = false;
};

}  // namespace

bool IsLoginFailure(const absl::Status& status) {
  const int16_t error = KafkaErrorOf(status);
  return error == kafka_errors::kSaslAuthenticationFailed || error == kafka_errors::kUnsupportedSaslMechanism ||
         error == kafka_errors::kIllegalSaslState;
}

absl::Status CheckSaslOptions(const SaslOptions& options) {
  const auto invalid = [](absl::string_view why) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, why);
  };
  if (!ParseSaslMechanism(ToString(options.mechanism)).has_value()) return invalid("the SASL mechanism is unknown");
  if (options.mechanism == SaslMechanism::kOAuthBearer) return CheckOAuthLogin(options.oauth);
  if (options.username.empty() || options.password.empty()) return invalid("SASL needs a username and a password");
  if (absl::StrContains(options.username, '\0') ||
      (options.mechanism == SaslMechanism::kPlain && absl::StrContains(options.password, '\0'))) {
    return invalid("SASL's username and password can't contain a zero byte");
  }
  return absl::OkStatus();
}

// ---- The server's side -------------------------------------------------------------------------------------

SaslAccounts::SaslAccounts(SaslServerOptions options, ScramLookup lookup, std::string salt_key)
    : options_(std::move(options)), lookup_(std::move(lookup)), salt_key_(std::move(salt_key)) {}

absl::StatusOr<std::unique_ptr<SaslServer>> SaslAccounts::Begin(absl::string_view mechanism, std::string nonce) const {
  const auto enabled = std::find_if(options_.mechanisms.begin(), options_.mechanisms.end(),
                                    [&](SaslMechanism each) { return ToString(each) == mechanism; });
  if (enabled == options_.mechanisms.end()) {
    return MakeKafkaError(kafka_errors::kUnsupportedSaslMechanism,
                          absl::StrCat("the SASL mechanism isn't enabled; the listener accepts ",
                                       absl::StrJoin(mechanism_names(), ", ")));
  }
  if (*enabled == SaslMechanism::kPlain) return std::make_unique<PlainServer>(shared_from_this());
  if (*enabled == SaslMechanism::kOAuthBearer) {
    if (options_.oauth.verifier == nullptr) return LoginRefused("Authentication failed: no token can be verified");
    return NewBearerServer(options_.oauth.verifier);
  }
  if (nonce.empty()) return LoginRefused("Authentication failed: the server can't generate a random nonce");
  return NewScramServer(shared_from_this(), *enabled, std::move(nonce));
}

std::vector<std::string> SaslAccounts::mechanism_names() const {
  std::vector<std::string> names;
  names.reserve(options_.mechanisms.size());
  for (const SaslMechanism mechanism : options_.mechanisms) names.emplace_back(ToString(mechanism));
  return names;
}

ScramCredential SaslAccounts::CredentialOf(SaslMechanism mechanism, absl::string_view user) const {
  // An unknown user gets a fake credential. Compute the fake credential even for a known user, so that the timing
  // doesn't reveal whether the user exists.
  ScramCredential made_up = MakeDecoy(salt_key_, mechanism, user, {});
  if (lookup_ == nullptr) return made_up;
  return lookup_(mechanism, user).value_or(std::move(made_up));
}

std::shared_ptr<const CredentialWatch> SaslAccounts::WatchCredential(SaslMechanism mechanism, absl::string_view user,
                                                                     CloseConnection close) const {
  const bool is_scram = mechanism == SaslMechanism::kScramSha256 || mechanism == SaslMechanism::kScramSha512;
  if (!is_scram || user == user_of_nodes) return nullptr;
  auto watch = std::make_shared<const CredentialWatch>(CredentialWatch{mechanism, std::string(user), std::move(close)});
  {
    const MutexLock lock(mutex_);
    if (watches_.size() == watches_.capacity()) {
      std::erase_if(watches_, [](const auto& each) { return each.expired(); });
      watches_.reserve(2 * watches_.size());  // so that the next sweep is far off
    }
    watches_.push_back(watch);
  }
  // The deletion may have come between the login's last step and now.
  if (CredentialOf(mechanism, user).stored_key.empty()) watch->close(CredentialWasDeleted());
  return watch;
}

void SaslAccounts::CloseConnectionsOfDeleted(
    absl::FunctionRef<bool(SaslMechanism, absl::string_view user)> was_replaced) const {
  std::map<std::pair<SaslMechanism, std::string>, std::vector<std::shared_ptr<const CredentialWatch>>> by_credential;
  {
    const MutexLock lock(mutex_);
    for (const std::weak_ptr<const CredentialWatch>& each : watches_) {
      if (const auto watch = each.lock()) by_credential[{watch->mechanism, watch->user}].push_back(watch);
    }
  }
  for (const auto& [credential, watches] : by_credential) {
    const auto& [mechanism, user] = credential;
    if (!CredentialOf(mechanism, user).stored_key.empty() && !was_replaced(mechanism, user)) continue;
    for (const auto& watch : watches) watch->close(CredentialWasDeleted());
  }
}

// ---- The client's side -------------------------------------------------------------------------------------

std::unique_ptr<SaslClient> SaslLogin::Begin(std::string nonce) const {
  if (options_.mechanism == SaslMechanism::kPlain) return std::make_unique<PlainClient>(options_);
  if (options_.mechanism == SaslMechanism::kOAuthBearer) return NewBearerClient(options_.oauth);
  return NewScramClient(shared_from_this(), std::move(nonce));
}

bool SaslLogin::awaits_token() const { return options_.oauth.source != nullptr && options_.oauth.source->is_pending(); }

std::string SaslLogin::SaltedPassword(absl::string_view salt, int32_t iterations) const {
  const MutexLock lock(mutex_);
  for (const Salted& salted : cache_) {
    if (salted.salt == salt && salted.iterations == iterations) return salted.password;
  }
  std::string password = SaltPassword(options_.mechanism, options_.password, salt, iterations);
  if (password.empty()) return password;
  if (cache_.size() == kCachedSaltsMax) cache_.erase(cache_.begin());
  cache_.push_back({std::string(salt), iterations, password});
  return password;
}

}  // namespace quorate::security
