#include "net/tls_context.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "base/platform.h"
#include "base/utf8.h"
#include "net/certificate_facts.h"
#include "net/key_store.h"
#include "net/monotonic.h"
#include "net/openssl.h"
#include "net/own_keys.h"
#include "net/principal_mapper.h"
#include "net/resolver.h"
#include "net/tls_session.h"
#include "quorate/status.h"

namespace quorate::net {
namespace {

constexpr absl::Duration kFileCheckInterval = absl::Seconds(1);
// A failed reload is retried after this time, even if the files haven't changed. The failure may be temporary: for
// example, the certificate wasn't valid yet, or the process had run out of file descriptors.
constexpr absl::Duration kReloadBackoff = absl::Seconds(30);
// A server lists its trusted CAs in the handshake only if there are at most this many, to keep handshakes small.
constexpr size_t kNamedAuthoritiesMax = 32;

// AES-128 comes first because it is the fastest.
constexpr char kDefaultSuites13[] = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
constexpr char kDefaultSuites12[] = "ECDHE+AESGCM+AES128:ECDHE+AESGCM:ECDHE+CHACHA20";
constexpr absl::string_view kAlpnHttp2 = "\x02h2";

absl::Status BadTlsOptions(absl::string_view problem) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, problem);
}

// Returns a fingerprint of the key and certificate files. The fingerprint changes when a file changes or a symlink gets
// a new target. Kubernetes updates a secret by retargeting a symlink.
std::string StampOf(const TlsOptions& options) {
  std::set<std::string> paths = {options.key_store_file, options.key_file, options.certificate_file,
                                 options.trust_store_file};
  // Rewriting a file doesn't change its directory's time.
  std::error_code error;
  for (std::filesystem::directory_iterator at(options.trust_store_file, error), end; !error && at != end;
       at.increment(error)) {
    paths.insert(at->path().string());
  }
  std::string stamp;
  for (const std::string& path : paths) {
    struct stat file = {};
    if (path.empty() || ::stat(path.c_str(), &file) != 0) continue;
    const timespec changed = platform::ChangeTime(file);
    absl::StrAppend(&stamp, file.st_ino, " ", file.st_size, " ", changed.tv_sec, ".", changed.tv_nsec, ";");
  }
  return stamp;
}

struct Versions {
  bool tls12 = true;
  bool tls13 = true;
};

absl::StatusOr<Versions> ParseProtocols(const std::vector<std::string>& protocols) {
  if (protocols.empty()) return Versions{};
  Versions versions{false, false};
  for (const std::string& name : protocols) {
    if (absl::EqualsIgnoreCase(name, "TLSv1.2")) {
      versions.tls12 = true;
    } else if (absl::EqualsIgnoreCase(name, "TLSv1.3")) {
      versions.tls13 = true;
    } else if (name != "TLSv1.1" && name != "TLSv1" && name != "SSLv3" && name != "SSLv2Hello") {
      // The four obsolete versions above are ignored, as in Java, because old configurations still list them. Any other
      // name is an error.
      return BadTlsOptions(
          absl::StrCat("ssl.enabled.protocols has '", ShownSubject(name), "': allowed are TLSv1.2 and TLSv1.3"));
    }
  }
  if (!versions.tls12 && !versions.tls13) return BadTlsOptions("ssl.enabled.protocols has neither TLSv1.2 nor TLSv1.3");
  return versions;
}

// As in Java, a TLS version is disabled if `suites` has no cipher suite for it.
absl::Status SetSuites(SSL_CTX* context, const std::vector<std::string>& suites, Versions* versions) {
  std::vector<std::string> suites12;
  std::vector<std::string> suites13;
  for (const std::string& suite : suites) {
    if (suite == "TLS_EMPTY_RENEGOTIATION_INFO_SCSV") continue;
    const bool is_iana = absl::StartsWith(suite, "TLS_");
    const bool is_13 = is_iana && !absl::StrContains(suite, "_WITH_");
    const std::string name = is_iana ? OPENSSL_cipher_name(suite.c_str()) : suite;
    const bool is_operator = name.find_first_of("!-+@") == 0;
    if (is_iana ? name == "(NONE)" : !is_operator && SSL_CTX_set_cipher_list(context, name.c_str()) != 1) {
      return BadTlsOptions(
          absl::StrCat("ssl.cipher.suites has '", ShownSubject(suite), "', which OpenSSL doesn't have"));
    }
    (is_13 ? suites13 : suites12).push_back(name);
  }
  if (suites.empty()) {
    suites12 = {kDefaultSuites12};
    suites13 = {kDefaultSuites13};
  }
  const std::string list12 = absl::StrCat(absl::StrJoin(suites12, ":"), ":!aNULL:!eNULL");
  versions->tls12 = versions->tls12 && SSL_CTX_set_cipher_list(context, list12.c_str()) == 1;
  versions->tls13 = versions->tls13 && !suites13.empty() &&
                    SSL_CTX_set_ciphersuites(context, absl::StrJoin(suites13, ":").c_str()) == 1;
  if (versions->tls12 || versions->tls13) return absl::OkStatus();
  return BadTlsOptions("ssl.cipher.suites has no suite that encrypts, authenticates and fits ssl.enabled.protocols");
}

// If the client doesn't offer h2, the handshake continues without ALPN.
int SelectHttp2(SSL*, const unsigned char** selected, unsigned char* size, const unsigned char* offered,
                unsigned int offered_size, void*) {
  absl::string_view rest(reinterpret_cast<const char*>(offered), offered_size);
  while (!rest.empty() && !absl::StartsWith(rest, kAlpnHttp2)) {
    rest.remove_prefix(std::min<size_t>(rest.size(), 1 + static_cast<uint8_t>(rest.front())));
  }
  if (rest.empty()) return SSL_TLSEXT_ERR_NOACK;
  *selected = BytesOf(kAlpnHttp2) + 1;
  *size = static_cast<unsigned char>(kAlpnHttp2.size() - 1);
  return SSL_TLSEXT_ERR_OK;
}

// The index of the SSL ex_data slot that marks a session as serving HTTP/2.
int Http2Index() {
  static const int index = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
  return index;
}

absl::Status SetProtocol(SSL_CTX* context, const TlsOptions& options) {
  absl::StatusOr<Versions> versions = ParseProtocols(options.protocols);
  if (!versions.ok()) return versions.status();
  if (absl::Status set = SetSuites(context, options.cipher_suites, &*versions); !set.ok()) return set;
  if (SSL_CTX_set_min_proto_version(context, versions->tls12 ? TLS1_2_VERSION : TLS1_3_VERSION) != 1 ||
      SSL_CTX_set_max_proto_version(context, versions->tls13 ? TLS1_3_VERSION : TLS1_2_VERSION) != 1) {
    return BadTlsOptions(absl::StrCat("OpenSSL refuses ssl.enabled.protocols: ", TakeOpenSslError()));
  }
  // TLS session resumption is off, so that every connection is checked against the current trust store.
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET |
                                   SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_dh_auto(context, 1);
  SSL_CTX_set_alpn_select_cb(
      context,
      [](SSL* ssl, const unsigned char** selected, unsigned char* size, const unsigned char* offered,
         unsigned int offered_size, void* argument) {
        if (SSL_get_ex_data(ssl, Http2Index()) == nullptr) return SSL_TLSEXT_ERR_NOACK;
        return SelectHttp2(ssl, selected, size, offered, offered_size, argument);
      },
      nullptr);
  return absl::OkStatus();
}

absl::Status SetKey(SSL_CTX* context, const KeyAndChain& own) {
  ERR_clear_error();
  bool ok = SSL_CTX_use_certificate(context, own.chain.front().get()) == 1 &&
            SSL_CTX_use_PrivateKey(context, own.key.get()) == 1;
  for (size_t i = 1; ok && i < own.chain.size(); ++i) ok = SSL_CTX_add1_chain_cert(context, own.chain[i].get()) == 1;
  if (ok) return absl::OkStatus();
  return BadTlsOptions(absl::StrCat("OpenSSL refuses the certificate '", ShownSubject(SubjectOf(own.chain[0].get())),
                                    "' or its chain: ", TakeOpenSslError()));
}

absl::Status SetTrust(SSL_CTX* context, const std::vector<CertificatePtr>& trusted) {
  ERR_clear_error();
  bool ok = FillTrustStore(SSL_CTX_get_cert_store(context), trusted);
  for (const CertificatePtr& certificate : trusted) {
    if (trusted.size() <= kNamedAuthoritiesMax) ok = ok && SSL_CTX_add_client_CA(context, certificate.get()) == 1;
  }
  return ok ? absl::OkStatus() : BadTlsOptions(absl::StrCat("OpenSSL refuses the trust store: ", TakeOpenSslError()));
}

// Replaces the server's keys, which a session inherits from its context.
bool SetClientKey(SSL* ssl, const KeyAndChain& own) {
  SSL_certs_clear(ssl);
  bool ok = SSL_use_certificate(ssl, own.certificate()) == 1 && SSL_use_PrivateKey(ssl, own.key.get()) == 1;
  for (size_t i = 1; ok && i < own.chain.size(); ++i) ok = SSL_add1_chain_cert(ssl, own.chain[i].get()) == 1;
  return ok;
}

// Returns the authorities on which clients may depend. One that was renewed under its name, or expired long ago, is a
// leftover. A large store is a bundle of public authorities, of which some are always about to expire.
std::vector<const X509*> AuthoritiesOfClients(const std::vector<CertificatePtr>& trusted) {
  constexpr absl::Duration kLeftoverAfter = absl::Hours(24 * 7);
  std::vector<const X509*> authorities;
  if (trusted.size() > kNamedAuthoritiesMax) return authorities;
  for (const CertificatePtr& each : trusted) {
    const auto renews = [&](const CertificatePtr& other) {
      return X509_subject_name_cmp(other.get(), each.get()) == 0 && EndOf(other.get()) > EndOf(each.get());
    };
    if (EndOf(each.get()) + kLeftoverAfter > absl::Now() && std::ranges::none_of(trusted, renews))
      authorities.push_back(each.get());
  }
  return authorities;
}

std::vector<TlsContext::Expiry> ExpiriesOf(const OwnKeys& own, const std::vector<CertificatePtr>& trusted,
                                           TlsClientAuth client_auth) {
  std::vector<const KeyAndChain*> used = own.server;
  if (own.client != nullptr) used.push_back(own.client);
  std::vector<const X509*> links;
  std::vector<const X509*> authorities;
  if (RefusesBadCertificates(client_auth)) authorities = AuthoritiesOfClients(trusted);
  for (const KeyAndChain* const key : used) {
    for (const CertificatePtr& link : key->chain) links.push_back(link.get());
    if (const X509* const authority = AuthorityOf(*key, trusted)) authorities.push_back(authority);
  }
  if (authorities.empty() && !trusted.empty()) {
    const auto end_of = [](const CertificatePtr& each) { return EndOf(each.get()); };
    authorities.push_back(std::ranges::max_element(trusted, {}, end_of)->get());
  }
  std::vector<TlsContext::Expiry> expiries;
  for (const bool is_trust_store : {false, true}) {
    const std::vector<const X509*>& certificates = is_trust_store ? authorities : links;
    if (certificates.empty()) continue;
    const X509* const first = std::ranges::min(certificates, {}, EndOf);
    expiries.push_back({is_trust_store, BeginOf(first), EndOf(first)});
  }
  return expiries;
}

const X509* ServerCertificateOf(const OwnKeys& own) {
  return own.server.empty() ? nullptr : own.server.front()->certificate();
}
const X509* ClientCertificateOf(const OwnKeys& own) {
  return own.client == nullptr ? nullptr : own.client->certificate();
}

// Checks that `next` may replace `previous` while the process runs. A null certificate means that there is no key.
absl::Status CheckRenewal(const X509* previous, const X509* next, const TlsOptions& options) {
  if (next == nullptr) return previous == nullptr ? absl::OkStatus() : BadTlsOptions("the new settings have no key");
  if (previous != nullptr && X509_cmp(previous, next) == 0) return absl::OkStatus();
  const std::string what = absl::StrCat("the new certificate '", ShownSubject(SubjectOf(next)), "' ");
  if (const std::string why = WhyNotValidNow(next); !why.empty()) return BadTlsOptions(absl::StrCat(what, why));
  if (previous == nullptr) return absl::OkStatus();
  if (!options.allow_subject_changes && SubjectOf(previous) != SubjectOf(next)) {
    return BadTlsOptions(absl::StrCat(
        what, "has another subject than the current certificate '", ShownSubject(SubjectOf(previous)),
        "': correct the file before any restart, which would load it. Only if that is intended, restart, or set "
        "allow_subject_changes (in a properties file, ssl.allow.dn.changes)"));
  }
  const std::set<std::string> before = AlternativeNamesOf(previous);
  const std::set<std::string> after = AlternativeNamesOf(next);
  if (!options.allow_name_changes && !std::includes(after.begin(), after.end(), before.begin(), before.end())) {
    return BadTlsOptions(absl::StrCat(what,
                                      "lacks a host name that the old certificate has: correct the file before any "
                                      "restart, which would load it. Only if that is intended, restart, or set "
                                      "allow_name_changes (in a properties file, ssl.allow.san.changes)"));
  }
  return absl::OkStatus();
}

// Returns true if the trust store of `context` accepts the context's own certificate as a server certificate. If client
// authentication is on, the trust store must also accept that certificate as a client certificate.
bool TrustsItself(SSL_CTX* context, const OwnKeys& own, TlsClientAuth client_auth) {
  X509_STORE* const store = SSL_CTX_get_cert_store(context);
  if (own.all.empty() || VerifyOwn(store, *own.server.front(), X509_PURPOSE_SSL_SERVER) != X509_V_OK) return false;
  return !RefusesBadCertificates(client_auth) || VerifyOwn(store, *own.client, X509_PURPOSE_SSL_CLIENT) == X509_V_OK;
}

bool SetHost(SSL* ssl, absl::string_view dialled, bool verify) {
  // Strip the interface from a link-local address, and the trailing dot from a name.
  const std::string host(absl::StripSuffix(dialled.substr(0, dialled.find('%')), "."));
  if (Names::IsAddress(host)) return !verify || X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host.c_str()) == 1;
  // Refuse an empty name, which OpenSSL takes as "don't check". Also refuse a leading dot, which OpenSSL takes as "any
  // subdomain".
  if (host.empty() || host.front() == '.' || SSL_set_tlsext_host_name(ssl, host.c_str()) != 1) return false;
  SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
  return !verify || X509_VERIFY_PARAM_set1_host(SSL_get0_param(ssl), host.c_str(), host.size()) == 1;
}

bool SuitsServer(const OwnKeys& own) {
  return !own.server.empty() &&
         X509_check_purpose(own.server.front()->certificate(), X509_PURPOSE_SSL_SERVER, /*ca=*/0) == 1;
}

std::vector<KeyAndChain> ShareKeys(const OwnKeys& own) {
  std::vector<KeyAndChain> keys;
  for (const KeyAndChain& each : own.all) {
    KeyAndChain& shared = keys.emplace_back();
    if (EVP_PKEY_up_ref(each.key.get()) == 1) shared.key.reset(each.key.get());
    for (const CertificatePtr& certificate : each.chain) {
      if (X509_up_ref(certificate.get()) == 1) shared.chain.emplace_back(certificate.get());
    }
  }
  return keys;
}

}  // namespace

struct TlsContext::Loaded {
  Owned<SSL_CTX, SSL_CTX_free> context;
  OwnKeys own;
  std::shared_ptr<const PrincipalMapper> mapper;
  TlsClientAuth client_auth = TlsClientAuth::kNone;
  bool verify_host_name = true;
  std::vector<Expiry> expiries;
  mutable std::atomic<bool> serves{false};  // a listener uses it

  static absl::StatusOr<std::shared_ptr<const Loaded>> With(std::vector<KeyAndChain> keys, const TlsOptions& options,
                                                            const Loaded* previous, bool is_between_members);
};

TlsContext::TlsContext(TlsOptions options, std::shared_ptr<LogSink> log_sink)
    : log_sink_(log_sink == nullptr ? NullLogSink() : std::move(log_sink)),
      restricts_anonymous_(options.client_auth == TlsClientAuth::kUnset),
      stamp_(StampOf(options)),
      options_(std::move(options)),
      loaded_(Load(options_, nullptr)),
      next_check_(MonotonicNow() + kFileCheckInterval) {}

absl::StatusOr<std::shared_ptr<TlsContext>> TlsContext::Create(const TlsOptions& options,
                                                               std::shared_ptr<LogSink> log_sink) {
  std::shared_ptr<TlsContext> context = Of(options, std::move(log_sink));
  if (absl::Status loaded = context->status(); !loaded.ok()) return loaded;
  return context;
}

std::shared_ptr<TlsContext> TlsContext::Of(const std::optional<TlsOptions>& options,
                                           std::shared_ptr<LogSink> log_sink) {
  if (!options.has_value()) return nullptr;
  if (options->context != nullptr) return options->context;
  return std::shared_ptr<TlsContext>(new TlsContext(*options, std::move(log_sink)));
}

absl::StatusOr<std::shared_ptr<const TlsContext::Loaded>> TlsContext::Load(const TlsOptions& options,
                                                                           const Loaded* previous) const {
  const ClearsOpenSslErrors clears;
  absl::StatusOr<std::vector<KeyAndChain>> keys = LoadKeysAndChains(options);
  if (!keys.ok()) return BadTlsOptions(keys.status().message());
  return Loaded::With(*std::move(keys), options, previous, is_between_members_);
}

absl::StatusOr<std::shared_ptr<const TlsContext::Loaded>> TlsContext::Loaded::With(std::vector<KeyAndChain> keys,
                                                                                   const TlsOptions& options,
                                                                                   const Loaded* previous,
                                                                                   bool is_between_members) {
  const ClearsOpenSslErrors clears;
  auto loaded = std::make_shared<Loaded>();
  // Anybody can get a certificate from one of the system's authorities, so by default it proves nothing.
  const bool knows_nobody = options.client_auth == TlsClientAuth::kUnset && !NamesTrustStore(options);
  loaded->client_auth = knows_nobody ? TlsClientAuth::kNone : options.client_auth;
  loaded->verify_host_name = options.verify_host_name;
  auto mapper = PrincipalMapper::Parse(options.principal_mapping_rules);
  if (!mapper.ok()) return BadTlsOptions(mapper.status().message());
  loaded->mapper = *std::move(mapper);
  const absl::StatusOr<std::vector<CertificatePtr>> trusted = LoadTrusted(options);
  if (!trusted.ok()) return BadTlsOptions(trusted.status().message());
  loaded->own = ChooseKeys(std::move(keys), *trusted);
  const OwnKeys& own = loaded->own;

  loaded->context.reset(SSL_CTX_new(TLS_method()));
  SSL_CTX* const context = loaded->context.get();
  if (context == nullptr) return BadTlsOptions(absl::StrCat("OpenSSL can't start: ", TakeOpenSslError()));
  absl::Status set = SetProtocol(context, options);
  for (const KeyAndChain* const key : own.server) set.Update(SetKey(context, *key));
  if (set.ok()) set = SetTrust(context, *trusted);
  if (set.ok() && previous != nullptr) {
    set = CheckRenewal(ServerCertificateOf(previous->own), ServerCertificateOf(own), options);
    set.Update(CheckRenewal(ClientCertificateOf(previous->own), ClientCertificateOf(own), options));
  }
  if (!set.ok()) return set;
  // Refuse a reload after which nodes would reject each other's certificates. Open connections would keep working, so
  // the operator wouldn't notice the problem until the next restart.
  if (previous != nullptr && (is_between_members || options.client_auth == TlsClientAuth::kRequired) &&
      TrustsItself(previous->context.get(), previous->own, options.client_auth) &&
      !TrustsItself(context, own, options.client_auth)) {
    return BadTlsOptions(absl::StrCat(
        "with the new settings, this listener would refuse its own certificate. Add the certificate's authority to "
        "the trust store first. Also check that the certificate's extended key usage allows ",
        RefusesBadCertificates(options.client_auth) ? "both serverAuth and clientAuth" : "serverAuth"));
  }
  loaded->serves = previous != nullptr && previous->serves;
  if (loaded->serves && SuitsServer(previous->own) && !SuitsServer(own)) {
    return BadTlsOptions("clients would refuse the new certificate: its key usage must allow serverAuth");
  }

  loaded->expiries = ExpiriesOf(own, *trusted, options.client_auth);
  return std::shared_ptr<const Loaded>(std::move(loaded));
}

absl::StatusOr<std::shared_ptr<const TlsContext::Loaded>> TlsContext::Current() const {
  const MutexLock lock(mutex_);
  return loaded_;
}

absl::Status TlsContext::status() const { return Current().status(); }

absl::Status TlsContext::CheckServer() const {
  const auto loaded = Current();
  if (loaded.ok()) (*loaded)->serves = true;
  if (!loaded.ok() || !(*loaded)->own.all.empty()) return loaded.status();
  return BadTlsOptions("a TLS listener needs a key and a certificate: set ssl.keystore.location");
}

TlsOptions TlsContext::options() const {
  const MutexLock lock(mutex_);
  return options_;
}

std::vector<TlsContext::Expiry> TlsContext::Expiries() const {
  const auto loaded = Current();
  return loaded.ok() ? (*loaded)->expiries : std::vector<Expiry>();
}

// ---- Sessions ------------------------------------------------------------------------------------------------

absl::StatusOr<std::shared_ptr<TlsSession>> TlsContext::NewServerSession(bool http2) {
  ReloadIfChanged();
  const uint64_t trust_version = trust_->version();  // before Current, so that no reload is missed
  const auto loaded = Current();
  if (!loaded.ok()) return loaded.status();
  const ClearsOpenSslErrors clears;
  SSL* const ssl = SSL_new((*loaded)->context.get());
  if (ssl == nullptr) return absl::ResourceExhaustedError("there is no memory for a TLS session");
  SSL_set_accept_state(ssl);
  int mode = SSL_VERIFY_NONE;
  if ((*loaded)->client_auth != TlsClientAuth::kNone) mode = SSL_VERIFY_PEER;
  if ((*loaded)->client_auth == TlsClientAuth::kRequired) mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
  SSL_set_verify(ssl, mode, nullptr);
  if (!RefusesBadCertificates((*loaded)->client_auth)) SSL_set_purpose(ssl, X509_PURPOSE_ANY);
  // Without a session id context, OpenSSL fails the handshake of a client that asks to resume a session.
  SSL_set_session_id_context(ssl, BytesOf("q"), 1);
  if (http2) SSL_set_ex_data(ssl, Http2Index(), ssl);
  auto session =
      TlsSession::Make(ssl, (*loaded)->mapper, /*admits_unknown=*/(*loaded)->client_auth == TlsClientAuth::kUnset);
  if (session.ok()) (*session)->Follow(trust_, trust_version);
  return session;
}

absl::StatusOr<std::shared_ptr<TlsSession>> TlsContext::NewClientSession(const std::string& host, bool http2) {
  ReloadIfChanged();
  const uint64_t trust_version = trust_->version();  // before Current, so that no reload is missed
  const auto loaded = Current();
  if (!loaded.ok()) return loaded.status();
  const ClearsOpenSslErrors clears;
  Owned<SSL, SSL_free> ssl(SSL_new((*loaded)->context.get()));
  if (ssl == nullptr) return absl::ResourceExhaustedError("there is no memory for a TLS session");
  SSL_set_connect_state(ssl.get());
  SSL_set_verify(ssl.get(), SSL_VERIFY_PEER, nullptr);
  if (!SetHost(ssl.get(), host, (*loaded)->verify_host_name)) {
    return BadTlsOptions(absl::StrCat("'", ShownSubject(host), "' isn't a valid host name for a certificate"));
  }
  if (const OwnKeys& own = (*loaded)->own; own.all.size() > 1 && !SetClientKey(ssl.get(), *own.client)) {
    return BadTlsOptions(absl::StrCat("OpenSSL refuses the client's certificate: ", TakeOpenSslError()));
  }
  if (http2) SSL_set_alpn_protos(ssl.get(), BytesOf(kAlpnHttp2), kAlpnHttp2.size());
  auto session = TlsSession::Make(ssl.release(), (*loaded)->mapper, /*admits_unknown=*/false);
  if (session.ok()) (*session)->Follow(trust_, trust_version);
  return session;
}

absl::Status TlsContext::ConfigureClient(SSL_CTX* context) {
  const auto loaded = Current();
  if (!loaded.ok()) return loaded.status();
  const ClearsOpenSslErrors clears;
  // This store takes precedence over the context's usual one, to which the library may still add authorities.
  if (SSL_CTX_set1_verify_cert_store(context, SSL_CTX_get_cert_store((*loaded)->context.get())) != 1) {
    return BadTlsOptions(absl::StrCat("OpenSSL refuses the trust store: ", TakeOpenSslError()));
  }
  const absl::Status set = SetProtocol(context, options());
  const KeyAndChain* const own = (*loaded)->own.client;
  return set.ok() && own != nullptr ? SetKey(context, *own) : set;
}

// ---- Reloading -----------------------------------------------------------------------------------------------

absl::Status TlsContext::CheckReload(const TlsOptions& options) const {
  const auto previous = Current();
  return Load(options, previous.ok() ? previous->get() : nullptr).status();
}

absl::Status TlsContext::Reload(const TlsOptions& options) {
  const MutexLock lock(reload_mutex_);
  return ReloadLocked(options);
}

absl::Status TlsContext::ReloadLocked(const TlsOptions& options) {
  // Take the files' fingerprint before loading, so that a change during the load is noticed later.
  std::string stamp = StampOf(options);
  const auto previous = Current();
  const auto loaded = Load(options, previous.ok() ? previous->get() : nullptr);
  if (!loaded.ok()) return loaded.status();
  stamp_ = std::move(stamp);
  last_problem_.clear();
  retry_at_ = Instant::Infinite();
  {
    const MutexLock lock(mutex_);
    options_ = options;
    options_.context = nullptr;
    loaded_ = loaded;
  }
  trust_->Replace(std::shared_ptr<SSL_CTX>(*loaded, (*loaded)->context.get()));
  if (!log_sink_->Enabled(LogLevel::kInfo)) return absl::OkStatus();
  std::string line = "event=tls_reloaded";
  if (const X509* const certificate = ServerCertificateOf((*loaded)->own)) {
    absl::StrAppend(&line, " subject=", QuotedText(ShownSubject(SubjectOf(certificate))),
                    " expires=", DayOf((*loaded)->expiries.front().not_after));
  }
  log_sink_->Write(LogLevel::kInfo, "net", line);
  return absl::OkStatus();
}

void TlsContext::ReloadIfChanged() {
  const Instant now = MonotonicNow();
  {
    const MutexLock lock(mutex_);
    if (now < next_check_) return;
    next_check_ = now + kFileCheckInterval;
  }
  // If another thread is reloading, return at once, so that a new session doesn't wait for the reload.
  if (!reload_mutex_.TryLock()) return;
  const TlsOptions current = options();
  if (std::string stamp = StampOf(current); stamp != stamp_ || now >= retry_at_) {
    stamp_ = std::move(stamp);
    if (const absl::Status reloaded = ReloadLocked(current); !reloaded.ok()) {
      retry_at_ = now + kReloadBackoff;
      std::string problem(reloaded.message());
      // A refused certificate must not keep a removed authority trusted.
      if (const auto previous = Current(); previous.ok()) {
        const auto mixed = Loaded::With(ShareKeys((*previous)->own), current, previous->get(), is_between_members_);
        if (mixed.ok()) {
          const MutexLock lock(mutex_);
          loaded_ = mixed;
        } else if (mixed.status().message() != problem) {
          absl::StrAppend(&problem, ". The previous trust store stays too: ", mixed.status().message());
        }
      }
      if (std::exchange(last_problem_, problem) != problem && log_sink_->Enabled(LogLevel::kWarning)) {
        log_sink_->Write(LogLevel::kWarning, "net",
                         absl::StrCat("event=tls_reload_failed kept=previous error=", QuotedText(problem)));
      }
    }
  }
  reload_mutex_.Unlock();
}

}  // namespace quorate::net

namespace quorate {

absl::Status ValidateTlsOptions(const TlsOptions& options) { return net::TlsContext::Create(options).status(); }

}  // namespace quorate
