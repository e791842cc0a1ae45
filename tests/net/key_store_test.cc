// Tests key stores in every format, and the mapping of certificate subjects to principals. The files in key_stores/
// were written by Java 17's keytool, and all but chain.jks hold one self-signed certificate. The expected principals
// come from Kafka 4's SslPrincipalMapper.
#include "net/key_store.h"

#include <openssl/pem.h>
#include <sys/stat.h>

#include <fstream>
#include <iterator>
#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "net/altered_certificates.h"
#include "net/certificates.h"
#include "net/jks.h"
#include "net/principal_mapper.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace quorate::net {
namespace {

using matchers::Contains;
using quorate::testing::TestAuthority;

constexpr char kSampleSubject[] =
    R"(1.2.840.113549.1.9.1=#160f6f7073406578616d706c652e636f6d,CN=Zoë,OU=a\=b+UID=7,O=Example\, Inc.,C=DE)";

std::string SampleStore(const std::string& name) { return std::string(QUORATE_KEY_STORES) + "/" + name; }

// Loads the certificate chain, and returns its subjects or the error message.
std::string ChainOf(const TlsOptions& options) {
  const absl::StatusOr<KeyAndChain> own = LoadKeyAndChain(options);
  if (!own.ok()) return std::string(own.status().message());
  std::string subjects;
  for (const CertificatePtr& each : own->chain) subjects += (subjects.empty() ? "" : " < ") + SubjectOf(each.get());
  return subjects;
}

TEST_CASE("Stores written by keytool load, and the certificate's subject is formatted as in Java", "[net]") {
  const TlsOptions jks{.key_store_file = SampleStore("node.jks"),
                       .key_store_password = "store-pässword",
                       .key_password = "key-password"};
  CHECK(ChainOf(jks) == kSampleSubject);
  CHECK(ValidateTlsOptions(jks) == absl::OkStatus());
  CHECK_THAT(ChainOf({.key_store_file = jks.key_store_file, .key_store_password = jks.key_store_password}),
             Contains("node.jks") && Contains("check ssl.key.password"));
  for (const std::string name : {"node.p12", "node-java8.p12"}) {
    CHECK(ChainOf({.key_store_file = SampleStore(name), .key_store_password = "store-password"}) == kSampleSubject);
  }
  for (const std::string name : {"node.jks", "node.p12"}) {
    CHECK_THAT(ChainOf({.key_store_file = SampleStore(name), .key_store_password = "hunter2"}),
               Contains("the store's password is wrong") && !Contains("hunter2"));
  }
  for (const std::string name : {"trust.jks", "trust.p12", "node.p12"}) {
    const auto trusted = LoadTrusted({.trust_store_file = SampleStore(name), .trust_store_password = "store-password"});
    REQUIRE(trusted.status() == absl::OkStatus());
    CHECK(SubjectOf(trusted->front().get()) == kSampleSubject);
  }
  CHECK(LoadTrusted({.trust_store_file = SampleStore("trust.jks")}).ok());
  CHECK_THAT(LoadTrusted({.trust_store_file = SampleStore("trust.p12")}).status().ToString(),
             Contains("needs the store's"));
  CHECK_THAT(ChainOf({.key_store_file = SampleStore("trust.jks")}), Contains("has no private key"));
}

TEST_CASE("A JKS file that is truncated or changed at any byte is refused", "[net]") {
  std::ifstream file(SampleStore("trust.jks"), std::ios::binary);
  const std::string bytes(std::istreambuf_iterator<char>(file), {});
  REQUIRE(ParseJks(bytes, "store-password").ok());
  size_t accepted = 0;
  for (size_t i = 0; i < bytes.size(); ++i) {
    std::string changed = bytes;
    changed[i] = static_cast<char>(changed[i] ^ 0x40);
    accepted += ParseJks(changed, "store-password").ok() || ParseJks(bytes.substr(0, i), "").ok() ? 1 : 0;
  }
  CHECK(accepted == 0);
}

TEST_CASE("PEM blocks load in any order, with any line breaks, and with every kind of key", "[net]") {
  const TestAuthority authority;
  const TlsCertificate node = authority.Issue({"CN=node,O=Example"});
  const std::string chain = "CN=node,O=Example < CN=authority";
  const std::string certificates = node.certificate_pem + authority.own().certificate_pem;
  const testing::TempDir dir;
  for (const std::string& text : {node.key_pem + certificates, "\xef\xbb\xbfsubject=x\n" + certificates + node.key_pem,
                                  authority.own().certificate_pem + node.key_pem + node.certificate_pem}) {
    CHECK(ChainOf({.key_store_file = dir.Write("node.pem", text)}) == chain);
  }

  const KeyPtr key = std::move(LoadKeyAndChain(TlsOptionsOf(node, {}))->key);
  const std::string password = "key-password";
  const auto size = static_cast<int>(password.size());
  const std::string traditional = WrittenBy([&](BIO* bio) {
    return PEM_write_bio_PrivateKey_traditional(bio, key.get(), EVP_aes_256_cbc(), BytesOf(password), size, nullptr,
                                                nullptr);
  });
  const std::string pkcs8 = WrittenBy([&](BIO* bio) {
    return PEM_write_bio_PKCS8PrivateKey(bio, key.get(), EVP_aes_256_cbc(), password.c_str(), size, nullptr, nullptr);
  });
  const std::string plain_ec = WrittenBy([&](BIO* bio) {
    return PEM_write_bio_PrivateKey_traditional(bio, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  });
  REQUIRE(absl::StrContains(plain_ec, "BEGIN EC PRIVATE KEY"));
  for (const std::string& pem : {node.key_pem, plain_ec, traditional, pkcs8}) {
    for (const char* const line_break : {"\n", "\r\n", " ", "", "\\n", " \\\n  "}) {
      CHECK(ChainOf({.key_pem = absl::StrReplaceAll(pem, {{"\n", line_break}}),
                     .certificate_pem = absl::StrReplaceAll(certificates, {{"\n", line_break}}),
                     .key_password = password}) == chain);
    }
  }
  for (const std::string& pem : {traditional, pkcs8}) {
    CHECK_THAT(ChainOf({.key_pem = pem, .certificate_pem = certificates}), Contains("set ssl.key.password"));
    CHECK_THAT(ChainOf({.key_pem = pem, .certificate_pem = certificates, .key_password = "hunter2"}),
               Contains("check ssl.key.password"));
  }
}

TEST_CASE("A PKCS12 file from OpenSSL loads with its certificate chain, and also works as a trust store", "[net]") {
  const TestAuthority authority;
  const testing::TempDir dir;
  for (const char* const password : {"store-password", ""}) {
    const auto trusted = [&](const std::string& path) {
      const auto certificates = LoadTrusted({.trust_store_file = path, .trust_store_password = password}).value();
      return certificates.size() == 1 ? SubjectOf(certificates.front().get()) : "several";
    };
    const std::string path = dir.Write("node.jks", Pkcs12Of(authority.Issue({"node"}), authority.own(), password));
    CHECK(ChainOf({.key_store_file = path, .key_store_password = password}) == "CN=node < CN=authority");
    CHECK(trusted(path) == "CN=node");
    CHECK(trusted(dir.Write("trust.p12", Pkcs12Of({}, authority.own(), password))) == "CN=authority");
  }
}

// The store's key has a valid chain. The alias before it holds an expired copy of the intermediate certificate.
TEST_CASE("An expired intermediate under another alias doesn't replace a key's chain", "[net]") {
  const TlsOptions jks{.key_store_file = SampleStore("chain.jks"), .key_store_password = "store-password"};
  CHECK(ChainOf(jks) == "CN=node < CN=intermediate < CN=root");
  const KeyAndChain own = LoadKeyAndChain(jks).value();
  for (const CertificatePtr& link : own.chain) CHECK(X509_cmp_current_time(X509_get0_notAfter(link.get())) > 0);
}

TEST_CASE("The error for invalid TLS options gives the cause, and never contains the private key", "[net]") {
  const TestAuthority authority;
  const TlsCertificate node = authority.Issue({"node"});
  const testing::TempDir dir;
  const auto check = [&](const TlsOptions& options, const std::string& cause) {
    CHECK_THAT(ValidateTlsOptions(options).ToString(), Contains(cause) && !Contains(node.key_pem.substr(70, 20)));
  };
  check({.key_store_file = dir / "none"}, "none can't be read: No such file");
  check({.key_store_file = dir.Write("empty", "\n")}, "is empty");
  REQUIRE(::mkfifo((dir / "fifo").c_str(), 0600) == 0);
  check({.key_store_file = dir / "fifo"}, "is a pipe");
  check({.trust_store_file = dir / "fifo"}, "is a pipe");
  check({.key_store_file = dir.Write("text", "hello")}, "neither PEM, PKCS12 nor JKS");
  check({.key_store_file = dir.Write("secret", absl::Base64Escape(node.key_pem))}, "still base64");
  check({.key_store_file = node.key_pem}, "PEM text where a file's name belongs");
  check({.key_store_file = dir / "text", .key_pem = node.key_pem}, "given twice");
  check({.key_pem = node.key_pem}, "has no certificate");
  check({.key_pem = "-----BEGIN PRIVATE KEY-----"}, "without its END line");
  check({.key_pem = node.key_pem, .certificate_pem = authority.own().certificate_pem}, "belongs to its key");
  check({.trust_pem = node.key_pem}, "ssl.truststore.certificates has no certificate");
  check({.protocols = {"TLSv1.1"}}, "neither TLSv1.2 nor TLSv1.3");
  check({.protocols = {"TLS1.3"}}, "allowed are TLSv1.2 and TLSv1.3");
  check({.cipher_suites = {"TLS_RSA_WITH_ROT13"}}, "'TLS_RSA_WITH_ROT13', which OpenSSL doesn't have");
  check({.cipher_suites = {"TLS_RSA_WITH_NULL_SHA256"}}, "no suite that encrypts");
  check({.protocols = {"TLSv1.2"}, .cipher_suites = {"TLS_AES_128_GCM_SHA256"}}, "fits ssl.enabled.protocols");
  check({.principal_mapping_rules = "DEFAULT,RULE:(/x/"}, "rule 2 of ssl.principal.mapping.rules");
}

TEST_CASE("Mapping rules give the same principals as in Kafka", "[net]") {
  const auto map = [](const std::string& rules, const std::string& subject) {
    const auto mapper = PrincipalMapper::Parse(rules);
    return mapper.ok() ? (*mapper)->Map(subject).value_or("no match") : "invalid";
  };
  CHECK(map("", "CN=a,O=b") == "CN=a,O=b");
  CHECK(map("RULE:^CN=(.*?),OU=Service.*$/$1/L,\n RULE:^CN=(.*?),OU=(.*?),O=.*$/$1@$2/", "CN=Dave,OU=People,O=x") ==
        "Dave@People");
  CHECK(map("RULE:^CN=([^,]*),.*$/$1/U", "CN=Zoë,O=x") == "ZOË");
  CHECK(map("RULE:.*/x/", "CN=a") == "xx");
  CHECK(map("RULE:CN=(.*?)/$1!/", "CN=abc") == "!abc");
  CHECK(map("RULE:^CN=(.*)$/$1$2$10/", "CN=a") == "a$2a0");
  CHECK(map(R"(RULE:^CN=(?<n>.*)$/${n}\/\$/)", "CN=a") == "a/$");
  CHECK(map("RULE:^CN=(a)?(b)$/[$1]$2/ , ,DEFAULT", "CN=b") == "[]b");
  CHECK(map("RULE:CN=a/x/", "CN=ab") == "no match");
  for (const char* const rules : {"RULE:(.*)/$1/LU", "RULE:(.*)/$1/L/", "RULE:(.*)/$1", "default", "RULE:(?=a)a/x/"}) {
    CHECK(map(rules, "a") == "invalid");
  }
  CHECK(map(R"(RULE:^CN=(\p{Alpha}+)[\p{Digit}_]*\P{Alnum}$/$1/)", "CN=ann_7!") == "ann");
  CHECK(map(R"(RULE:^CN=(\p{Alpha}+)$/$1/)", "CN=Zoë") == "no match");
  CHECK(map(R"(RULE:^CN=(\p{IsLatin}+)[]\[]\Q[&&\E$/$1/)", "CN=Zoë][&&") == "Zoë");
  CHECK(map("RULE:[(?<n>]+/x/", "P") == "no match");
  for (const char* const regex : {"[a-z&&[^b]]", "[a[b]]", R"(\p{javaLowerCase})", R"(\p{Alpha)", R"([\p{})", "a++"}) {
    CHECK(map(std::string("RULE:") + regex + "/x/", "a") == "invalid");
  }
  // A backtracking matcher would overflow its stack here, or never return.
  CHECK(map("RULE:(a*)*b/x/", std::string(30'000, 'a')) == "no match");
}

}  // namespace
}  // namespace quorate::net
