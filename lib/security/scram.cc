#include "security/scram.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/null_argument.h"
#include "quorate/environment.h"
#include "quorate/kafka_errors.h"
#include "quorate/scram.h"
#include "quorate/security.h"
#include "quorate/status.h"
#include "security/openssl_start.h"

namespace quorate::security {
namespace {

constexpr size_t kSecretLetters = CredentialForm().salt_bytes;
constexpr absl::string_view kBase36Digits = "0123456789abcdefghijklmnopqrstuvwxyz";
constexpr absl::string_view kHexDigits = kBase36Digits.substr(0, 16);
constexpr size_t kScramMessageBytesMax = 64u << 10;
// The highest iteration count that the client accepts. Without a limit, a server could force a long computation. The
// limit is well above the highest count that Kafka allows for a credential.
constexpr int32_t kClientIterationsMax = 4 * kScramIterationsMax;

const unsigned char* UnsignedBytes(absl::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.empty() ? "" : text.data());
}

const EVP_MD* DigestOf(SaslMechanism mechanism) {
  StartOpenSsl();
  if (mechanism == SaslMechanism::kScramSha256) return EVP_sha256();
  return mechanism == SaslMechanism::kScramSha512 ? EVP_sha512() : nullptr;
}

// ScramHash and ScramHmac return an empty string if OpenSSL fails.
std::string ScramHash(const EVP_MD* digest, absl::string_view text) {
  StartOpenSsl();
  std::array<unsigned char, EVP_MAX_MD_SIZE> out = {};
  unsigned int size = 0;
  if (digest == nullptr || EVP_Digest(text.data(), text.size(), out.data(), &size, digest, nullptr) != 1) return "";
  return {reinterpret_cast<const char*>(out.data()), size};
}

std::string ScramHmac(const EVP_MD* digest, absl::string_view key, absl::string_view text) {
  StartOpenSsl();
  std::array<unsigned char, EVP_MAX_MD_SIZE> out = {};
  unsigned int size = 0;
  if (digest == nullptr || HMAC(digest, UnsignedBytes(key), static_cast<int>(key.size()), UnsignedBytes(text),
                                text.size(), out.data(), &size) == nullptr) {
    return "";
  }
  return {reinterpret_cast<const char*>(out.data()), size};
}

std::string ExclusiveOr(std::string a, absl::string_view b) {
  if (a.size() != b.size()) return "";
  for (size_t i = 0; i < a.size(); ++i) a[i] = static_cast<char>(a[i] ^ b[i]);
  return a;
}

// Each letter is drawn from two bytes, so that the modulo bias is negligible.
std::string LettersFrom(absl::string_view bytes, absl::string_view alphabet = kBase36Digits) {
  const unsigned char* const data = UnsignedBytes(bytes);
  std::string letters;
  for (size_t i = 0; i + 1 < bytes.size(); i += 2) {
    letters += alphabet[(size_t{data[i]} * 256 + data[i + 1]) % alphabet.size()];
  }
  return letters;
}

// Returns `size` bytes that depend only on `key` and `label`, or fewer if OpenSSL fails.
std::string DeriveBytes(absl::string_view key, absl::string_view label, size_t size) {
  std::string block = ScramHmac(EVP_sha512(), key, label);
  std::string bytes = block;
  while (bytes.size() < size && !block.empty()) {
    block = ScramHmac(EVP_sha512(), key, block);
    bytes += block;
  }
  return bytes.substr(0, size);
}

absl::Status ScramFailure(absl::string_view why) {
  return MakeKafkaError(kafka_errors::kSaslAuthenticationFailed, why);
}

// Takes "name=value" and its comma from the front of a message.
std::optional<absl::string_view> TakeAttribute(absl::string_view name, absl::string_view* message) {
  if (!absl::StartsWith(*message, name)) return std::nullopt;
  const size_t end = std::min(message->find(','), message->size());
  const absl::string_view value = message->substr(name.size(), end - name.size());
  message->remove_prefix(std::min(end + 1, message->size()));
  return value;
}

std::optional<std::string> TakeBase64(absl::string_view name, absl::string_view* message) {
  const std::optional<absl::string_view> text = TakeAttribute(name, message);
  std::string bytes;
  if (!text.has_value() || !absl::Base64Unescape(*text, &bytes)) return std::nullopt;
  return bytes;
}

std::optional<std::string> UnescapeName(absl::string_view escaped) {
  std::string name;
  while (!escaped.empty()) {
    if (absl::ConsumePrefix(&escaped, "=2C")) {
      name += ',';
    } else if (absl::ConsumePrefix(&escaped, "=3D")) {
      name += '=';
    } else if (escaped.front() == '=' || escaped.front() == '\0') {
      return std::nullopt;
    } else {
      name += escaped.front();
      escaped.remove_prefix(1);
    }
  }
  return name;
}

bool IsNonce(absl::string_view text) {
  return !text.empty() && std::all_of(text.begin(), text.end(), [](unsigned char c) { return absl::ascii_isgraph(c); });
}

class ScramServer final : public SaslServer {
 public:
  ScramServer(std::shared_ptr<const SaslAccounts> accounts, SaslMechanism mechanism, std::string nonce)
      : accounts_(std::move(accounts)), mechanism_(mechanism), server_nonce_(std::move(nonce)) {}

  absl::StatusOr<std::string> Step(absl::string_view token) override {
    const State state = std::exchange(state_, State::kFailed);
    if (token.size() > kScramMessageBytesMax) return Malformed();
    if (state == State::kFirst) return OnFirst(token);
    if (state == State::kFinal) return OnFinal(token);
    return Malformed();
  }
  [[nodiscard]] bool done() const override { return state_ == State::kDone; }
  [[nodiscard]] const std::string& user() const override { return user_; }

 private:
  enum class State : uint8_t { kFirst, kFinal, kDone, kFailed };

  static absl::Status Malformed() { return ScramFailure("Authentication failed: Invalid SCRAM message"); }
  [[nodiscard]] absl::Status WrongCredentials() const {
    return ScramFailure(
        absl::StrCat("Authentication failed during authentication due to invalid credentials with SASL mechanism ",
                     ToString(mechanism_)));
  }

  absl::StatusOr<std::string> OnFirst(absl::string_view token) {
    absl::string_view rest = token;
    // The message must begin with the flag "n" or "y". With either flag, the exchange uses no channel binding. "y" says
    // that the client supports channel binding, but believes that this server doesn't.
    if (!absl::ConsumePrefix(&rest, "n,") && !absl::ConsumePrefix(&rest, "y,")) return Malformed();
    const std::optional<absl::string_view> acts_as = TakeAttribute("a=", &rest);
    if (!acts_as.has_value() && !absl::ConsumePrefix(&rest, ",")) return Malformed();
    header_ = std::string(token.substr(0, token.size() - rest.size()));
    const absl::string_view bare = rest;
    const std::optional<absl::string_view> name = TakeAttribute("n=", &rest);
    const std::optional<absl::string_view> nonce = TakeAttribute("r=", &rest);
    if (!name.has_value() || name->empty() || !nonce.has_value() || !IsNonce(*nonce)) return Malformed();
    std::optional<std::string> user = UnescapeName(*name);
    if (!user.has_value()) return Malformed();
    user_ = *std::move(user);
    if (acts_as.has_value() && !acts_as->empty() && *acts_as != *name) {
      return ScramFailure(
          "Authentication failed: Client requested an authorization id that is different from username");
    }
    for (const absl::string_view extension : absl::StrSplit(rest, ',')) {
      if (absl::EqualsIgnoreCase(extension, "tokenauth=true")) {
        return ScramFailure("Authentication failed: delegation tokens aren't supported");
      }
    }
    credential_ = accounts_->CredentialOf(mechanism_, user_);
    client_nonce_ = std::string(*nonce);
    std::string response = absl::StrCat("r=", client_nonce_, server_nonce_, ",s=", absl::Base64Escape(credential_.salt),
                                        ",i=", credential_.iterations);
    transcript_ = absl::StrCat(bare, ",", response, ",");
    state_ = State::kFinal;
    return response;
  }

  absl::StatusOr<std::string> OnFinal(absl::string_view token) {
    const size_t proof_at = token.rfind(",p=");
    if (proof_at == absl::string_view::npos) return Malformed();
    absl::string_view rest = token.substr(0, proof_at);
    absl::StrAppend(&transcript_, rest);
    const std::optional<std::string> binding = TakeBase64("c=", &rest);
    const std::optional<absl::string_view> nonce = TakeAttribute("r=", &rest);
    rest = token.substr(proof_at + 1);
    const std::optional<std::string> proof = TakeBase64("p=", &rest);
    if (!binding.has_value() || !nonce.has_value() || !proof.has_value() || !rest.empty()) return Malformed();
    // The channel-binding attribute (c=) should repeat the header of the client's first message. Also accept "n,,",
    // because Kafka's Java client always sends that.
    if (*binding != header_ && (*binding != "n,," || header_.front() != 'n')) return Malformed();
    // Before version 2.6.1, librdkafka sends the client nonce twice in this message. Accepting that form is safe. The
    // client's proof is computed over the server's first message, which contains the server's fresh nonce. So a proof
    // that was recorded in an earlier login still can't be replayed.
    const std::string both = absl::StrCat(client_nonce_, server_nonce_);
    if (*nonce != both && *nonce != absl::StrCat(client_nonce_, both)) return WrongCredentials();

    const EVP_MD* const digest = DigestOf(mechanism_);
    const std::string client_key = ExclusiveOr(*proof, ScramHmac(digest, credential_.stored_key, transcript_));
    const bool matches = SecretsEqual(ScramHash(digest, client_key), credential_.stored_key);
    if (!matches || client_key.empty() || credential_.stored_key.empty()) return WrongCredentials();
    // Refuse the login if the user was deleted during this exchange. Don't refuse it just because the user's keys have
    // changed. That is normal in a new cluster: a node starts with the credentials from the `storage format` command,
    // and then switches to the credentials in the metadata log.
    if (accounts_->CredentialOf(mechanism_, user_).stored_key.empty()) return WrongCredentials();
    state_ = State::kDone;
    return absl::StrCat("v=", absl::Base64Escape(ScramHmac(digest, credential_.server_key, transcript_)));
  }

  const std::shared_ptr<const SaslAccounts> accounts_;
  const SaslMechanism mechanism_;
  const std::string server_nonce_;
  State state_ = State::kFirst;
  std::string header_;
  std::string user_;
  std::string client_nonce_;
  ScramCredential credential_;
  std::string transcript_;  // the RFC's AuthMessage
};

class ScramClient final : public SaslClient {
 public:
  ScramClient(std::shared_ptr<const SaslLogin> login, std::string nonce)
      : login_(std::move(login)), nonce_(std::move(nonce)) {}

  absl::StatusOr<std::string> Step(absl::string_view response) override {
    const State state = std::exchange(state_, State::kFailed);
    if (response.size() > kScramMessageBytesMax) return Malformed();
    if (state == State::kStart) return Start();
    if (state == State::kFirst) return OnFirst(response);
    if (state == State::kFinal) return OnFinal(response);
    return Malformed();
  }
  [[nodiscard]] bool done() const override { return state_ == State::kDone; }

 private:
  enum class State : uint8_t { kStart, kFirst, kFinal, kDone, kFailed };

  static absl::Status Malformed() { return ScramFailure("the server's SCRAM message is malformed"); }

  absl::StatusOr<std::string> Start() {
    if (!IsNonce(nonce_)) return ScramFailure("the client can't generate a random nonce for the SCRAM login");
    transcript_ =
        absl::StrCat("n=", absl::StrReplaceAll(login_->username(), {{"=", "=3D"}, {",", "=2C"}}), ",r=", nonce_);
    state_ = State::kFirst;
    return absl::StrCat("n,,", transcript_);
  }

  absl::StatusOr<std::string> OnFirst(absl::string_view response) {
    absl::string_view rest = response;
    const std::optional<absl::string_view> nonce = TakeAttribute("r=", &rest);
    const std::optional<std::string> salt = TakeBase64("s=", &rest);
    const std::optional<absl::string_view> count = TakeAttribute("i=", &rest);
    int32_t iterations = 0;
    if (!nonce.has_value() || !salt.has_value() || !count.has_value() || !absl::SimpleAtoi(*count, &iterations) ||
        !IsNonce(*nonce) || nonce->size() <= nonce_.size() || !absl::StartsWith(*nonce, nonce_)) {
      return Malformed();
    }
    if (iterations < kScramIterationsMin || iterations > kClientIterationsMax) {
      return ScramFailure(absl::StrCat("the server asks for ", iterations, " SCRAM iterations; ", kScramIterationsMin,
                                       " to ", kClientIterationsMax, " are allowed"));
    }
    const std::string without_proof = absl::StrCat("c=biws,r=", *nonce);  // "biws" is the header "n,," in base64
    absl::StrAppend(&transcript_, ",", response, ",", without_proof);
    const EVP_MD* const digest = DigestOf(login_->mechanism());
    const std::string salted = login_->SaltedPassword(*salt, iterations);
    const std::string client_key = ScramHmac(digest, salted, "Client Key");
    const std::string proof = ExclusiveOr(client_key, ScramHmac(digest, ScramHash(digest, client_key), transcript_));
    server_signature_ = ScramHmac(digest, ScramHmac(digest, salted, "Server Key"), transcript_);
    if (salted.empty() || proof.empty() || server_signature_.empty())
      return ScramFailure("OpenSSL failed to compute the SCRAM proof");
    state_ = State::kFinal;
    return absl::StrCat(without_proof, ",p=", absl::Base64Escape(proof));
  }

  absl::StatusOr<std::string> OnFinal(absl::string_view response) {
    const std::optional<std::string> signature = TakeBase64("v=", &response);
    if (!signature.has_value() || !SecretsEqual(*signature, server_signature_)) {
      return ScramFailure("the server didn't prove that it has the user's credential");
    }
    state_ = State::kDone;
    return std::string();
  }

  const std::shared_ptr<const SaslLogin> login_;
  const std::string nonce_;
  State state_ = State::kStart;
  std::string transcript_;
  std::string server_signature_;
};

}  // namespace

std::unique_ptr<SaslServer> NewScramServer(std::shared_ptr<const SaslAccounts> accounts, SaslMechanism mechanism,
                                           std::string nonce) {
  return std::make_unique<ScramServer>(std::move(accounts), mechanism, std::move(nonce));
}

std::unique_ptr<SaslClient> NewScramClient(std::shared_ptr<const SaslLogin> login, std::string nonce) {
  return std::make_unique<ScramClient>(std::move(login), std::move(nonce));
}

size_t ScramKeyBytes(SaslMechanism mechanism) {
  const EVP_MD* const digest = DigestOf(mechanism);
  return digest == nullptr ? 0 : static_cast<size_t>(EVP_MD_get_size(digest));
}

CredentialForm FormOf(const ScramCredential& credential) {
  using enum CredentialForm::Alphabet;
  const auto is_in = [&](absl::string_view alphabet) {
    return absl::string_view(credential.salt).find_first_not_of(alphabet) == absl::string_view::npos;
  };
  return {is_in(kHexDigits)      ? kHex
          : is_in(kBase36Digits) ? kBase36
                                 : kBytes,
          credential.salt.size(), credential.iterations};
}

ScramCredential MakeDecoy(absl::string_view key, SaslMechanism mechanism, absl::string_view user,
                          const std::set<CredentialForm>& forms) {
  using enum CredentialForm::Alphabet;
  // Each form draws a lot, and the highest wins. So a decoy changes only if its own form disappears, or a new one wins.
  CredentialForm form;
  std::string highest;
  for (const CredentialForm& each : forms) {
    std::string lot =
        ScramHmac(EVP_sha256(), key,
                  absl::StrCat(static_cast<int>(each.alphabet), ",", each.salt_bytes, ",", each.iterations, ",", user));
    if (lot <= highest) continue;
    highest = std::move(lot);
    form = each;
  }
  // The default form keeps the salt that earlier releases derive, so that all nodes of a mixed cluster agree.
  std::string label = absl::StrCat(ToString(mechanism), ",", user);
  if (form != CredentialForm()) label = absl::StrCat(form.salt_bytes, ",", form.iterations, ",", label);
  const std::string bytes = DeriveBytes(key, label, 2 * form.salt_bytes);
  ScramCredential decoy;
  decoy.iterations = form.iterations;
  decoy.salt = form.alphabet == kBytes ? bytes.substr(0, form.salt_bytes)
                                       : LettersFrom(bytes, form.alphabet == kHex ? kHexDigits : kBase36Digits);
  // Kafka's salts are numbers of 130 bits. Those that need a 26th digit begin with 1.
  if (form.alphabet == kBase36 && decoy.salt.size() == kSecretLetters + 1) decoy.salt.front() = '1';
  return decoy;
}

bool SecretsEqual(absl::string_view a, absl::string_view b) {
  const std::string hash_a = ScramHash(EVP_sha256(), a);
  const std::string hash_b = ScramHash(EVP_sha256(), b);
  return !hash_a.empty() && hash_a.size() == hash_b.size() &&
         CRYPTO_memcmp(hash_a.data(), hash_b.data(), hash_a.size()) == 0;
}

}  // namespace quorate::security

namespace quorate {

std::string RandomSecret() {
  std::array<unsigned char, 2 * security::kSecretLetters> bytes = {};
  security::StartOpenSsl();
  if (RAND_bytes(bytes.data(), static_cast<int>(bytes.size())) != 1) return "";
  return security::LettersFrom({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

std::string SaltPassword(SaslMechanism mechanism, absl::string_view password, absl::string_view salt,
                         int32_t iterations) {
  std::string salted(security::ScramKeyBytes(mechanism), '\0');
  if (salted.empty() || iterations < 1 ||
      PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()), security::UnsignedBytes(salt),
                        static_cast<int>(salt.size()), iterations, security::DigestOf(mechanism),
                        static_cast<int>(salted.size()), reinterpret_cast<unsigned char*>(salted.data())) != 1) {
    return "";
  }
  return salted;
}

ScramCredential MakeScramCredential(SaslMechanism mechanism, absl::string_view salted_password, std::string salt,
                                    int32_t iterations) {
  ScramCredential credential;
  credential.salt = std::move(salt);
  credential.iterations = iterations;
  // SaltPassword returns an empty string if it fails. In that case leave the keys empty, so that no login matches them.
  // Keys derived from an empty string would be known to everyone.
  if (salted_password.empty()) return credential;
  const EVP_MD* const digest = security::DigestOf(mechanism);
  credential.stored_key = security::ScramHash(digest, security::ScramHmac(digest, salted_password, "Client Key"));
  credential.server_key = security::ScramHmac(digest, salted_password, "Server Key");
  return credential;
}

// ---- SCRAM users ----------------------------------------------------------------------------------------------------
//
// Makes a cluster's first SCRAM users (quorate/scram.h).

namespace {

using ScramFields = std::map<std::string, std::string>;

absl::Status BadScramUser(absl::string_view why) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, why);
}

absl::Status CheckScramParameters(const std::string& name, ScramMechanism mechanism, int32_t iterations) {
  if (name.empty()) return BadScramUser("the user has no name");
  if (!IsKnown(mechanism)) return BadScramUser("the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512");
  if (iterations >= kScramIterationsMin && iterations <= kScramIterationsMax) return absl::OkStatus();
  return BadScramUser(
      absl::StrCat("iterations must be a number from ", kScramIterationsMin, " to ", kScramIterationsMax));
}

// The salt looks like a result of RandomSecret(), so that it doesn't tell a cluster's first users from later ones.
std::string NewSalt(Random* random) {
  std::string salt(security::kSecretLetters, '0');
  for (char& letter : salt) letter = security::kBase36Digits[random->Next() % security::kBase36Digits.size()];
  return salt;
}

absl::StatusOr<ScramUser> UserWithPassword(std::string name, ScramMechanism mechanism, absl::string_view password,
                                           const std::string& salt, int32_t iterations) {
  if (absl::Status bad = CheckScramParameters(name, mechanism, iterations); !bad.ok()) return bad;
  if (password.empty()) return BadScramUser("the password is empty");
  const auto sasl = static_cast<SaslMechanism>(mechanism);
  return ScramUser{std::move(name), mechanism,
                   MakeScramCredential(sasl, SaltPassword(sasl, password, salt, iterations), salt, iterations)};
}

// Any part of `text` may belong to the password, so error messages never quote `text`.
absl::StatusOr<ScramFields> ParseScramFields(absl::string_view text) {
  ScramFields fields;
  while (!text.empty()) {
    const size_t equals = text.find('=');
    const std::string key(absl::StripAsciiWhitespace(text.substr(0, equals)));
    if (equals == absl::string_view::npos ||
        (key != "name" && key != "password" && key != "iterations" && key != "salt" && key != "saltedpassword")) {
      return BadScramUser(
          "the brackets must hold name=, password=, iterations=, salt= or saltedpassword=, with commas between them; "
          "put a value with a comma in double quotes");
    }
    text.remove_prefix(equals + 1);
    const bool is_quoted = absl::ConsumePrefix(&text, "\"");
    const absl::string_view separator = is_quoted ? "\"," : ",";
    absl::string_view value = text.substr(0, text.find(separator));
    text.remove_prefix(value.size());
    if (!absl::ConsumePrefix(&text, separator) && is_quoted && !absl::ConsumeSuffix(&value, "\"")) {
      return BadScramUser(absl::StrCat("the quote after ", key, "= isn't closed"));
    }
    if (!fields.emplace(key, value).second) return BadScramUser(absl::StrCat(key, " is given twice"));
  }
  return fields;
}

}  // namespace

absl::StatusOr<ScramUser> MakeScramUser(std::string name, ScramMechanism mechanism, absl::string_view password,
                                        Random* random, int32_t iterations) {
  if (random == nullptr) return NullArgument("the source of randomness");
  return UserWithPassword(std::move(name), mechanism, password, NewSalt(random), iterations);
}

absl::StatusOr<ScramUser> ParseScramUser(absl::string_view text, Random* random) {
  if (random == nullptr) return NullArgument("the source of randomness");
  text = absl::StripAsciiWhitespace(text);
  const ScramMechanism mechanism =
      absl::StartsWith(text, "SCRAM-SHA-256") ? ScramMechanism::kSha256 : ScramMechanism::kSha512;
  if (!absl::ConsumePrefix(&text, absl::StrCat(ScramMechanismName(mechanism), "=[")) ||
      !absl::ConsumeSuffix(&text, "]")) {
    return BadScramUser(
        "a user must have the form SCRAM-SHA-512=[name=NAME,password=PASSWORD], or the same with SCRAM-SHA-256");
  }
  absl::StatusOr<ScramFields> parsed = ParseScramFields(text);
  if (!parsed.ok()) return parsed.status();
  ScramFields& fields = *parsed;
  int32_t iterations = kScramIterationsMin;
  if (fields.contains("iterations") && !absl::SimpleAtoi(fields["iterations"], &iterations)) iterations = 0;
  std::string salt = NewSalt(random);
  if (fields.contains("salt") && (!absl::Base64Unescape(fields["salt"], &salt) || salt.empty())) {
    return BadScramUser("the salt isn't base64");
  }
  if (fields.contains("password") == fields.contains("saltedpassword")) {
    return BadScramUser("give either password, or salt and saltedpassword");
  }
  if (fields.contains("password"))
    return UserWithPassword(fields["name"], mechanism, fields["password"], salt, iterations);
  if (absl::Status bad = CheckScramParameters(fields["name"], mechanism, iterations); !bad.ok()) return bad;
  std::string salted;
  if (!fields.contains("salt") || !absl::Base64Unescape(fields["saltedpassword"], &salted) ||
      salted.size() != ScramKeyBytes(mechanism)) {
    return BadScramUser(absl::StrCat("saltedpassword must be ", ScramKeyBytes(mechanism),
                                     " bytes in base64, and salt must be given with it"));
  }
  return ScramUser{fields["name"], mechanism,
                   MakeScramCredential(static_cast<SaslMechanism>(mechanism), salted, std::move(salt), iterations)};
}

}  // namespace quorate
