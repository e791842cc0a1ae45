#include "node/test_cluster/test_security.h"

#include <sys/stat.h>

#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "quorate/file_system.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorate/text.h"
#include "security/sasl.h"

namespace quorate::node {
namespace {

constexpr char kAdminUser[] = "admin";
constexpr char kNodeUser[] = "node";
constexpr absl::Duration kTestCertificateLifetime = absl::Hours(24 * 3650);

absl::Status ReplaceFile(const std::string& path, absl::string_view text) {
  const std::string temporary = path + ".tmp";
  const absl::StatusOr<std::unique_ptr<File>> file = PosixFileSystem()->Open(temporary, OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  absl::Status status = (*file)->Truncate(0);
  if (status.ok()) status = (*file)->WriteAt(0, {text});
  return status.ok() ? PosixFileSystem()->Rename(temporary, path) : status;
}

std::string OnOneLine(absl::string_view pem) { return absl::StrReplaceAll(pem, {{"\n", "\\n"}}); }

}  // namespace

absl::StatusOr<TestSecurity> TestSecurity::Open(SecurityProtocol protocol, const std::string& directory,
                                                const std::string& host) {
  TestSecurity security;
  security.has_tls_ = protocol == SecurityProtocol::kSsl || protocol == SecurityProtocol::kSaslSsl;
  security.has_sasl_ = protocol != SecurityProtocol::kSsl;
  security.directory_ = PosixFileSystem()->AbsolutePath(directory).value_or(directory);
  absl::Status status = PosixFileSystem()->CreateDirectories(directory);
  if (status.ok() && ::chmod(directory.c_str(), S_IRWXU) != 0) {
    status = MakeError(Reason::kStorage, Outcome::kNotApplied, absl::StrCat(directory, " can't be made private"));
  }
  if (status.ok() && security.has_tls_) status = security.LoadAuthority();
  if (status.ok()) status = security.MakeIdentities(host);
  if (status.ok()) status = security.WriteClientFiles();
  if (!status.ok()) return status;
  return security;
}

absl::Status TestSecurity::LoadAuthority() {
  authority_ = {ReadTextFile(PosixFileSystem(), directory_ + "/ca.crt").value_or(""),
                ReadTextFile(PosixFileSystem(), directory_ + "/ca.key").value_or("")};
  if (!authority_.certificate_pem.empty() && !authority_.key_pem.empty()) return absl::OkStatus();
  absl::StatusOr<TlsCertificate> made =
      MakeCertificateAuthority({.subject = "quorate development CA", .lifetime = kTestCertificateLifetime});
  if (!made.ok()) return made.status();
  authority_ = *std::move(made);
  const absl::Status written = ReplaceFile(directory_ + "/ca.key", authority_.key_pem);
  return written.ok() ? ReplaceFile(directory_ + "/ca.crt", authority_.certificate_pem) : written;
}

absl::Status TestSecurity::MakeIdentities(const std::string& host) {
  absl::StatusOr<ClientSecurity> admin = NewUser(kAdminUser);
  if (!admin.ok()) return admin.status();
  admin_ = *std::move(admin);
  if (has_tls_) {
    const absl::StatusOr<TlsCertificate> own = IssueCertificate(
        authority_,
        {.subject = kNodeUser, .hosts = {"127.0.0.1", "localhost", host}, .lifetime = kTestCertificateLifetime});
    if (!own.ok()) return own.status();
    listener_.tls = TlsOptionsOf(*own, authority_);
    listener_.tls->client_auth = has_sasl_ ? TlsClientAuth::kNone : TlsClientAuth::kRequired;
    listener_.tls->principal_mapping_rules = "RULE:^CN=([^,]*).*$/$1/,DEFAULT";
  }
  if (!has_sasl_) return absl::OkStatus();
  const std::string path = directory_ + "/admin.password";
  const std::string kept(absl::StripAsciiWhitespace(ReadTextFile(PosixFileSystem(), path).value_or("")));
  admin_.sasl = SaslOptions{SaslMechanism::kPlain, kAdminUser, kept.empty() ? RandomSecret() : kept};
  listener_.login = SaslOptions{SaslMechanism::kPlain, kNodeUser, RandomSecret()};
  listener_.sasl = SaslServerOptions{
      .mechanisms = {SaslMechanism::kPlain, SaslMechanism::kScramSha256, SaslMechanism::kScramSha512},
      .plain_accounts = {{kAdminUser, admin_.sasl->password}, {kNodeUser, listener_.login->password}}};
  return ReplaceFile(path, admin_.sasl->password);
}

absl::StatusOr<ClientSecurity> TestSecurity::NewUser(const std::string& name) const {
  ClientSecurity user;
  absl::StatusOr<TlsCertificate> own = TlsCertificate();
  if (has_sasl_) {
    user.sasl = SaslOptions{SaslMechanism::kScramSha512, name, RandomSecret()};
  } else {
    own = IssueCertificate(authority_, {.subject = name, .lifetime = kTestCertificateLifetime});
  }
  if (!own.ok()) return own.status();
  if (has_tls_) user.tls = TlsOptionsOf(*own, authority_);
  return user;
}

// The file for Java clients embeds the certificates and the key. It names no paths, so it can be copied anywhere.
absl::Status TestSecurity::WriteClientFiles() const {
  std::string java = absl::StrCat("security.protocol=", ToString(admin_.protocol()), "\n");
  std::string librdkafka = java;
  if (has_sasl_) {
    absl::StrAppend(&java, "sasl.mechanism=PLAIN\n",
                    "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=\"",
                    kAdminUser, "\" password=\"", admin_.sasl->password, "\";\n");
    absl::StrAppend(&librdkafka, "sasl.mechanism=PLAIN\nsasl.username=", kAdminUser,
                    "\nsasl.password=", admin_.sasl->password, "\n");
  }
  if (has_tls_) {
    absl::StrAppend(
        &java, "ssl.truststore.type=PEM\nssl.truststore.certificates=", OnOneLine(authority_.certificate_pem), "\n");
    absl::StrAppend(&librdkafka, "ssl.ca.location=", directory_, "/ca.crt\n");
  }
  if (!has_sasl_) {
    const std::string path = directory_ + "/admin.pem";
    const TlsOptions& tls = *admin_.tls;
    if (absl::Status written = ReplaceFile(path, tls.certificate_pem + tls.key_pem); !written.ok()) return written;
    absl::StrAppend(&java, "ssl.keystore.type=PEM\nssl.keystore.key=", OnOneLine(tls.key_pem),
                    "\nssl.keystore.certificate.chain=", OnOneLine(tls.certificate_pem), "\n");
    absl::StrAppend(&librdkafka, "ssl.certificate.location=", path, "\nssl.key.location=", path, "\n");
  }
  const absl::Status written = ReplaceFile(client_file(), java);
  return written.ok() ? ReplaceFile(librdkafka_file(), librdkafka) : written;
}

void TestSecurity::Apply(NodeOptions* options) const {
  for (const Endpoint& endpoint : options->listeners) options->security.listeners[endpoint.listener] = listener_;
  options->inter_broker_listener = options->listeners.front().listener;
  options->security.authorizer.enabled = true;
  options->security.authorizer.super_users = {absl::StrCat("User:", kAdminUser), absl::StrCat("User:", kNodeUser)};
}

}  // namespace quorate::node
