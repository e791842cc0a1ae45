#include "service/certificate_watch.h"

#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/threads.h"
#include "net/member_check.h"
#include "net/tls_context.h"
#include "quorate/system.h"

namespace quorate::service {
namespace {

constexpr absl::Duration kCertificateCheckInterval = absl::Seconds(5);
constexpr char kCertificateRefused[] = "certificate_refused";
constexpr char kCertificateExpiring[] = "certificate_expiring";
constexpr char kCertificateRemedy[] = "Replace the files; the member loads them within seconds, or says why it can't";

class CertificateWatch final : public MemberService {
 public:
  CertificateWatch(const Parts& parts, const QuorumOptions& quorum)
      : node_(*parts.node),
        tls_(net::TlsContext::Of(parts.tls)),
        options_(quorum),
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

  // Empty for an observer or a sole voter, which no other voter dials.
  [[nodiscard]] std::string DialledHost() const {
    std::vector<Voter> voters;
    for (const ReplicaStatus& voter : node_.Describe().voters) voters.push_back({voter.key, voter.endpoints});
    if (voters.empty()) voters = options_.initial_voters;
    std::vector<Endpoint> own = options_.advertised_endpoints;
    for (const Voter& voter : voters) {
      if (voter.key.id != options_.self.id) continue;
      if (voters.size() == 1) return "";
      if (own.empty()) own = voter.endpoints;
    }
    return own.empty() || !options_.may_vote ? "" : own.front().host;
  }

  // Judges the files and not the loaded keys, because the next start uses the files.
  void CheckRefusal() {
    const std::string host = DialledHost();
    if (host.empty()) return node_.ClearHealthProblem(kCertificateRefused);
    const TlsOptions options = tls_->options();
    net::PeersVerdict verdict = net::JudgeAsPeers(options, /*dials=*/true, host);
    if (verdict.accepted.ok() && !was_accepted_) verdict.accepted = tls_->CheckReload(options);
    was_accepted_ = was_accepted_ || verdict.accepted.ok();
    // Certificates often expire on all members at once, and the open connections go on working. So only a member that
    // has started with a bad one isn't ready.
    HealthProblem problem{kCertificateRefused, std::string(verdict.accepted.message()), kCertificateRemedy,
                          HealthSeverity::kError, was_accepted_ ? Blocks::kNextStop : Blocks::kReadiness};
    if (verdict.accepted.ok() && authorize_ != nullptr &&
        !authorize_({MemberAccess::Operation::kJoin, verdict.principal})) {
      problem.message = absl::StrCat("this member's certificate gives it the principal '", verdict.principal,
                                     "', which peers with the same authorize don't let join");
      problem.remedy = "Replace the certificate, or allow kJoin to that principal on every member";
    } else if (verdict.accepted.ok()) {
      if (verdict.is_trusted) return node_.ClearHealthProblem(kCertificateRefused);
      problem.message =
          "this member's trust store lacks the authority of its own certificate, so peers with the same "
          "trust store refuse it";
      problem.remedy = "Add that authority to the trust store of every member";
    }
    node_.RaiseHealthProblem(problem);
  }

  void CheckExpiry() {
    const absl::Time now = SystemClock()->WallNow();
    for (const net::TlsContext::Expiry& expiry : tls_->Expiries()) {
      if (!net::ExpiresSoon(expiry.not_before, expiry.not_after, now)) continue;
      return node_.RaiseHealthProblem(
          {kCertificateExpiring,
           absl::StrCat(expiry.is_trust_store ? "the CA certificate" : "the certificate", " is valid only until ",
                        absl::FormatTime("%Y-%m-%d %H:%M UTC", expiry.not_after, absl::UTCTimeZone())),
           kCertificateRemedy, expiry.not_after <= now ? HealthSeverity::kError : HealthSeverity::kWarning});
    }
    node_.ClearHealthProblem(kCertificateExpiring);
  }

  QuorumNode& node_;
  const std::shared_ptr<net::TlsContext> tls_;
  const QuorumOptions options_;
  const MemberAuthorizer authorize_;
  bool was_accepted_ = false;
  const std::unique_ptr<Executor> thread_;  // last, so that a running check ends before the other fields do
};

}  // namespace

absl::StatusOr<std::unique_ptr<MemberService>> WatchCertificate(const MemberService::Parts& parts,
                                                                const QuorumOptions& quorum) {
  try {
    return std::make_unique<CertificateWatch>(parts, quorum);
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
}

}  // namespace quorate::service
