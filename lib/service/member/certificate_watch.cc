#include "service/member/certificate_watch.h"

#include <algorithm>
#include <functional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/threads.h"
#include "net/certificate_end.h"
#include "net/member_check.h"
#include "net/tls_context.h"
#include "quorate/quorum_host.h"
#include "quorate/system.h"
#include "quorum/context/leader_eligibility.h"

namespace quorate::service {
namespace {

constexpr absl::Duration kCertificateCheckInterval = absl::Seconds(5);
constexpr char kCertificateRefused[] = "certificate_refused";
constexpr char kCertificateExpiring[] = "certificate_expiring";

// Empty for an observer or a sole voter, which no other voter dials.
std::string DialledHost(const QuorumNode& node, const QuorumOptions& options) {
  std::vector<Voter> voters;
  for (const ReplicaStatus& voter : node.Describe().voters) voters.push_back({voter.key, voter.endpoints});
  if (voters.empty()) voters = options.initial_voters;
  std::vector<Endpoint> own = options.advertised_endpoints;
  for (const Voter& voter : voters) {
    if (voter.key.id != options.self.id) continue;
    if (voters.size() == 1) return "";
    if (own.empty()) own = voter.endpoints;
  }
  return own.empty() || !options.may_vote ? "" : own.front().host;
}

// `Owner` is QuorumNode or QuorumHost.
template <typename Owner>
class CertificateWatch final : public MemberService {
 public:
  CertificateWatch(const Parts& parts, Owner* owner, std::function<std::string()> dialled_host,
                   std::function<void(bool)> set_expired)
      : owner_(*owner),
        tls_(net::TlsContext::Of(parts.tls)),
        dialled_host_(std::move(dialled_host)),
        set_expired_(std::move(set_expired)),
        authorize_(parts.authorize),
        thread_(parts.executors->MakeSerial("quorate-certs")) {
    Check(thread_.get());
  }

 private:
  void Check(Executor* thread) {
    tls_->ReloadIfChanged();
    CheckRefusal();
    CheckExpiry();
    thread->PostAt(SystemClock()->Now() + kCertificateCheckInterval, [this, thread] { Check(thread); });
  }

  // Judges the files and not the loaded keys, because the next start uses the files.
  void CheckRefusal() {
    const std::string host = dialled_host_();
    if (host.empty()) return owner_.ClearHealthProblem(kCertificateRefused);
    const TlsOptions options = tls_->options();
    net::PeersVerdict verdict = net::JudgeAsPeers(options, /*dials=*/true, host);
    if (verdict.accepted.ok() && !was_accepted_) verdict.accepted = tls_->CheckReload(options);
    was_accepted_ = was_accepted_ || verdict.accepted.ok();
    // Certificates often expire on all members at once, and the open connections go on working. So only a member that
    // has started with a bad one isn't ready.
    const auto raise = [this](std::string cause, absl::string_view remedy = {}) {
      owner_.RaiseHealthProblem(MakeProblem(was_accepted_ ? kCertificateRefused : "certificate_refused/since_start",
                                            std::move(cause), remedy));
    };
    if (!verdict.accepted.ok()) return raise(std::string(verdict.accepted.message()));
    if (authorize_ != nullptr && !authorize_({MemberAccess::Operation::kJoin, verdict.principal})) {
      return raise(absl::StrCat("this member's certificate gives it the principal '", verdict.principal,
                                "', which peers with the same authorize don't let join"),
                   "Replace the certificate, or allow kJoin to that principal on every member");
    }
    if (verdict.is_trusted) return owner_.ClearHealthProblem(kCertificateRefused);
    raise(
        "this member's trust store lacks the authority of its own certificate, so peers with the same trust store "
        "refuse it",
        "Add that authority to the trust store of every member");
  }

  void CheckExpiry() {
    const absl::Time now = SystemClock()->WallNow();
    const std::vector<net::TlsContext::Expiry> expiries = tls_->Expiries();
    // An authority in the trust store may be one that no client needs any more, and the other members have it too.
    const bool has_expired = std::ranges::any_of(expiries, [now](const net::TlsContext::Expiry& each) {
      return !each.is_trust_store && net::IsAtItsEnd(each.not_after, now);
    });
    if (std::exchange(had_expired_, has_expired) != has_expired) set_expired_(has_expired);
    for (const net::TlsContext::Expiry& expiry : expiries) {
      if (!net::ExpiresSoon(expiry.not_before, expiry.not_after, now)) continue;
      return owner_.RaiseHealthProblem(MakeProblem(
          expiry.not_after <= now ? "certificate_expiring/invalid" : kCertificateExpiring,
          absl::StrCat(expiry.is_trust_store ? "the CA certificate" : "the certificate", " is valid only until ",
                       absl::FormatTime("%Y-%m-%d %H:%M UTC", expiry.not_after, absl::UTCTimeZone()))));
    }
    owner_.ClearHealthProblem(kCertificateExpiring);
  }

  Owner& owner_;
  const std::shared_ptr<net::TlsContext> tls_;
  const std::function<std::string()> dialled_host_;
  const std::function<void(bool)> set_expired_;
  const MemberAuthorizer authorize_;
  bool had_expired_ = false;
  bool was_accepted_ = false;
  const std::unique_ptr<Executor> thread_;  // last, so that a running check ends before the other fields do
};

}  // namespace

absl::StatusOr<std::unique_ptr<MemberService>> WatchCertificate(const MemberService::Parts& parts,
                                                                const QuorumOptions& quorum) {
  try {
    return std::make_unique<CertificateWatch<QuorumNode>>(
        parts, parts.node, [node = parts.node, quorum] { return DialledHost(*node, quorum); },
        [node = parts.node](bool expired) {
          quorum::SetIneligible(*node, quorum::Ineligibility::kCertificateExpired, expired);
        });
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
}

absl::StatusOr<std::unique_ptr<MemberService>> WatchCertificate(const MemberService::Parts& parts,
                                                                const std::string& dialled,
                                                                std::function<void(bool)> set_expired) {
  try {
    return std::make_unique<CertificateWatch<QuorumHost>>(
        parts, parts.host, [dialled] { return dialled; }, std::move(set_expired));
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
}

}  // namespace quorate::service
