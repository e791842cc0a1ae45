#include "quorate/client_quota.h"

#include "absl/strings/str_cat.h"

namespace quorate {

std::string ClientQuotaEntity::ToString() const {
  std::string text;
  const auto add = [&text](absl::string_view type, const QuotaName& part) {
    if (!part.present()) return;
    if (!text.empty()) text += ", ";
    if (part.kind == QuotaName::Kind::kNamed) return absl::StrAppend(&text, type, " '", part.name, "'");
    absl::StrAppend(&text, part.kind == QuotaName::Kind::kDefault ? "the default " : "any ", type);
  };
  add("user-principal", user);
  add("client-id", client_id);
  add("ip", ip);
  return text;
}

bool ClientQuotaFilter::Matches(const ClientQuotaEntity& candidate) const {
  const auto matches = [this](const QuotaName& wanted, const QuotaName& part) {
    if (!wanted.present()) return !strict || !part.present();
    return wanted.kind == QuotaName::Kind::kAny ? part.present() : wanted == part;
  };
  return matches(entity.user, candidate.user) && matches(entity.client_id, candidate.client_id) &&
         matches(entity.ip, candidate.ip);
}

}  // namespace quorate
