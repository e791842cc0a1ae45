// File: net/principal_mapper.h
//
// Turns the subject of a certificate into a user name, according to ssl.principal.mapping.rules. Subjects and user
// names are formatted exactly as in Kafka, so that existing ACLs and super.users settings keep working. The rules are
// matched with RE2, which needs only linear time and a bounded stack.
//
// A mapper is immutable, so any thread may use it.
#ifndef QUORATE_NET_PRINCIPAL_MAPPER_H_
#define QUORATE_NET_PRINCIPAL_MAPPER_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

struct x509_st;

namespace quorate::net {

// Returns the certificate's subject in RFC 2253 format, exactly as Java prints it: "CN=Dave,OU=People,O=Example".
std::string SubjectOf(const x509_st* certificate);
// Escapes and truncates a subject for a log line.
std::string ShownSubject(absl::string_view subject);

class PrincipalMapper {
 public:
  // Parses a comma-separated list of "RULE:regex/replacement/[L or U]" and "DEFAULT". An empty list means DEFAULT.
  static absl::StatusOr<std::shared_ptr<const PrincipalMapper>> Parse(absl::string_view rules);
  ~PrincipalMapper();

  // Returns the user name from the first rule that matches the whole subject, or nullopt if no rule matches.
  [[nodiscard]] std::optional<std::string> Map(absl::string_view subject) const;

 private:
  struct Rule;

  PrincipalMapper();

  std::vector<Rule> rules_;
};

}  // namespace quorate::net

#endif  // QUORATE_NET_PRINCIPAL_MAPPER_H_
