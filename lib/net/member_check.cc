#include "net/member_check.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "net/certificate_facts.h"
#include "net/own_keys.h"
#include "net/principal_mapper.h"
#include "net/resolver.h"
#include "net/tls_context.h"
#include "quorate/status.h"

namespace quorate::net {
namespace {

// Returns why a peer would refuse `own`, or an empty string.
std::string ObjectionOfPeers(X509_STORE* store, const KeyAndChain& own, int purpose) {
  if (std::string why = WhyNotValidNow(own.certificate()); !why.empty()) return why;
  const int verdict = VerifyOwn(store, own, purpose);
  if (verdict == X509_V_ERR_INVALID_PURPOSE || X509_check_purpose(own.certificate(), purpose, /*ca=*/0) != 1) {
    return purpose == X509_PURPOSE_SSL_SERVER
               ? "isn't meant for a server: its key usage must allow serverAuth"
               : "isn't meant for a client: with ssl.client.auth, its key usage must also allow clientAuth";
  }
  if (verdict == X509_V_ERR_CERT_HAS_EXPIRED) return "depends on an authority that has expired";
  if (verdict == X509_V_ERR_CERT_NOT_YET_VALID) return "depends on an authority that isn't valid yet";
  return "";
}

// Matches as a client session does (tls_context.cc).
bool NamesHost(X509* certificate, absl::string_view dialled) {
  const std::string host(absl::StripSuffix(dialled.substr(0, dialled.find('%')), "."));
  if (Names::IsAddress(host)) return X509_check_ip_asc(certificate, host.c_str(), 0) == 1;
  return X509_check_host(certificate, host.data(), host.size(), X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, nullptr) == 1;
}

}  // namespace

bool ExpiresSoon(absl::Time not_before, absl::Time not_after, absl::Time now) {
  return not_after - now <= std::min(absl::Hours(24 * 14), (not_after - not_before) / 5);
}

absl::Status CheckTrustOfMembers(const TlsOptions& options, bool has_peers, bool has_authorizer) {
  if (NamesTrustStore(options) || options.client_auth == TlsClientAuth::kNone) return absl::OkStatus();
  if (options.client_auth == TlsClientAuth::kUnset ? !has_peers : has_authorizer) return absl::OkStatus();
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   "tls names no trust store, and anybody can get a certificate from the system's authorities: set "
                   "trust_store_file or trust_pem to the authority of the members' certificates");
}

std::optional<TlsOptions> ForOwnTransport(std::optional<TlsOptions> options) {
  if (options.has_value() && options->client_auth == TlsClientAuth::kUnset)
    options->client_auth = NamesTrustStore(*options) ? TlsClientAuth::kRequested : TlsClientAuth::kNone;
  return options;
}

absl::Status CheckMemberCertificate(const TlsOptions& options, bool dials) {
  return JudgeAsPeers(options, dials, "").accepted;
}

PeersVerdict JudgeAsPeers(const TlsOptions& options, bool dials, const std::string& host) {
  const ClearsOpenSslErrors clears;
  absl::StatusOr<std::vector<KeyAndChain>> keys = LoadKeysAndChains(options);
  if (!keys.ok() || keys->empty()) return {keys.status()};
  const absl::StatusOr<std::vector<CertificatePtr>> trusted = LoadTrusted(options);
  if (!trusted.ok()) return {trusted.status()};
  const Owned<X509_STORE, X509_STORE_free> store(X509_STORE_new());
  if (store == nullptr || !FillTrustStore(store.get(), *trusted)) return {absl::InternalError(TakeOpenSslError())};
  const auto check = [&](const KeyAndChain& key, int purpose) {
    std::string why = ObjectionOfPeers(store.get(), key, purpose);
    const bool needs_name = purpose == X509_PURPOSE_SSL_SERVER && options.verify_host_name && !host.empty();
    if (why.empty() && needs_name && !NamesHost(key.certificate(), host)) why = "doesn't name the host " + host;
    if (why.empty()) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat("the certificate '", ShownSubject(SubjectOf(key.certificate())),
                                                   "' ", why, ". Other nodes would refuse it"));
  };
  const OwnKeys own = ChooseKeys(*std::move(keys), *trusted);
  absl::Status status = check(*own.server.front(), X509_PURPOSE_SSL_SERVER);
  std::string principal;
  if (dials && options.client_auth != TlsClientAuth::kNone) {
    if (RefusesBadCertificates(options.client_auth)) status.Update(check(*own.client, X509_PURPOSE_SSL_CLIENT));
    if (const auto mapper = PrincipalMapper::Parse(options.principal_mapping_rules); mapper.ok()) {
      if (const auto name = (*mapper)->Map(SubjectOf(own.client->certificate()))) principal = "User:" + *name;
    }
  }
  return {status, VerifyOwn(store.get(), *own.server.front(), X509_PURPOSE_SSL_SERVER) == X509_V_OK, principal};
}

}  // namespace quorate::net
