// Makes a cluster's first SCRAM users (quorate/scram.h).
#include <map>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/null_argument.h"
#include "quorate/environment.h"
#include "quorate/scram.h"
#include "quorate/security.h"
#include "quorate/status.h"

namespace quorate {
namespace {

using ScramFields = std::map<std::string, std::string>;

absl::Status BadScramUser(absl::string_view why) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, why);
}

absl::Status CheckScramParameters(const std::string& name, ScramMechanism mechanism, int32_t iterations) {
  if (name.empty()) return BadScramUser("the user has no name");
  if (!IsKnown(mechanism)) return BadScramUser("the mechanism is SCRAM-SHA-256 or SCRAM-SHA-512");
  if (iterations >= kScramIterationsMin && iterations <= kScramIterationsMax) return absl::OkStatus();
  return BadScramUser(absl::StrCat("iterations is a number from ", kScramIterationsMin, " to ", kScramIterationsMax));
}

std::string NewSalt(Random* random) {
  const uint64_t high = random->Next();
  return absl::StrCat(absl::Hex(high, absl::kZeroPad16), absl::Hex(random->Next(), absl::kZeroPad16));
}

absl::StatusOr<ScramUser> UserWithPassword(std::string name, ScramMechanism mechanism, absl::string_view password,
                                           const std::string& salt, int32_t iterations) {
  if (absl::Status bad = CheckScramParameters(name, mechanism, iterations); !bad.ok()) return bad;
  if (password.empty()) return BadScramUser("the password is empty");
  const auto sasl = static_cast<SaslMechanism>(mechanism);
  return ScramUser{std::move(name), mechanism,
                   MakeScramCredential(sasl, SaltPassword(sasl, password, salt, iterations), salt, iterations)};
}

// Any part of the text may be a piece of the password, so no error quotes it.
absl::StatusOr<ScramFields> ParseScramFields(absl::string_view text) {
  ScramFields fields;
  while (!text.empty()) {
    const size_t equals = text.find('=');
    const std::string key(absl::StripAsciiWhitespace(text.substr(0, equals)));
    if (equals == absl::string_view::npos ||
        (key != "name" && key != "password" && key != "iterations" && key != "salt" && key != "saltedpassword")) {
      return BadScramUser(
          "the brackets hold name=, password=, iterations=, salt= or saltedpassword=, with commas between them; put a "
          "value with a comma in double quotes");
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
        "a user is written SCRAM-SHA-512=[name=NAME,password=PASSWORD], or the same with SCRAM-SHA-256");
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
    return BadScramUser(
        absl::StrCat("saltedpassword is ", ScramKeyBytes(mechanism), " bytes in base64, and needs its salt"));
  }
  return ScramUser{fields["name"], mechanism,
                   MakeScramCredential(static_cast<SaslMechanism>(mechanism), salted, std::move(salt), iterations)};
}

}  // namespace quorate
