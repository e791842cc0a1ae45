#include "net/key_store.h"

#include <fcntl.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "base/utf8.h"
#include "net/certificate_facts.h"
#include "net/jks.h"
#include "net/openssl.h"
#include "quorate/security.h"

namespace quorate::net {
namespace {

constexpr size_t kStoreBytesMax = 8u << 20;
constexpr absl::string_view kPemBegin = "-----BEGIN ";
constexpr absl::string_view kPemDashes = "-----";
constexpr size_t kPemLineBytes = 64;

struct StoreRequest {
  std::string password = {};
  bool wants_keys = false;
  std::string key_password = {};
};

struct StoreContents {
  std::vector<KeyPtr> keys;
  std::vector<CertificatePtr> certificates;
  // The certificates that a key store holds under aliases of their own. They only fill gaps in a key's chain.
  std::vector<CertificatePtr> spare;
};

absl::Status BadStore(absl::string_view problem) { return absl::InvalidArgumentError(problem); }

// If a path contains "-----", the user has probably pasted a PEM private key in place of a file name. Error messages
// must not show that text.
std::string ShownPath(absl::string_view path) {
  if (absl::StrContains(path, kPemDashes)) return "(PEM text where a file's name belongs)";
  return ReadableText(path);
}

absl::Status About(absl::string_view what, const absl::Status& status) {
  return status.ok() ? status : BadStore(absl::StrCat(what, " ", status.message()));
}

absl::StatusOr<std::string> ReadStoreFile(const std::string& path) {
  // O_NONBLOCK keeps a named pipe from blocking.
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (fd < 0) return BadStore(absl::StrCat("can't be read: ", std::strerror(errno)));
  std::string bytes;
  char buffer[16 << 10];
  ssize_t n = 0;
  do {
    n = ::read(fd, buffer, sizeof(buffer));
    if (n > 0) bytes.append(buffer, static_cast<size_t>(n));
  } while ((n > 0 || (n < 0 && errno == EINTR)) && bytes.size() <= kStoreBytesMax);
  const int error = errno;
  struct stat info = {};
  const bool is_pipe = ::fstat(fd, &info) == 0 && S_ISFIFO(info.st_mode);
  ::close(fd);
  if (is_pipe && (n < 0 || bytes.empty())) return BadStore("is a pipe: use a file, because it is read more than once");
  if (n < 0) return BadStore(absl::StrCat("can't be read: ", std::strerror(error)));
  if (bytes.size() > kStoreBytesMax) return BadStore("is too large for a key store");
  return bytes;
}

absl::Status AddDerCertificate(absl::string_view der, std::vector<CertificatePtr>* certificates) {
  const unsigned char* cursor = BytesOf(der);
  CertificatePtr certificate(d2i_X509(nullptr, &cursor, static_cast<int>(der.size())));
  if (certificate == nullptr) return BadStore("has a damaged certificate");
  certificates->push_back(std::move(certificate));
  return absl::OkStatus();
}

absl::Status AddKey(const PKCS8_PRIV_KEY_INFO* info, StoreContents* contents) {
  KeyPtr key(info == nullptr ? nullptr : EVP_PKCS82PKEY(info));
  if (key == nullptr) return BadStore("has a key that is damaged, or of a type that OpenSSL doesn't know");
  contents->keys.push_back(std::move(key));
  return absl::OkStatus();
}

// Older tools encrypt with RC2 or DES, which only OpenSSL's legacy provider has. That provider is loaded into a
// separate context, so that neither TLS nor the application gets these ciphers.
OSSL_LIB_CTX* LegacyAlgorithms() {
  static OSSL_LIB_CTX* const library = [] {
    OSSL_LIB_CTX* const made = OSSL_LIB_CTX_new();
    if (made != nullptr && OSSL_PROVIDER_load(made, "default") != nullptr) OSSL_PROVIDER_load(made, "legacy");
    return made;
  }();
  return library;
}

absl::Status WrongKeyPassword(const std::string& password) {
  return BadStore(password.empty() ? "has an encrypted key: set ssl.key.password"
                                   : "has a key that the password doesn't decrypt: check ssl.key.password");
}

absl::Status AddEncryptedKey(const X509_SIG* encrypted, const std::string& password, StoreContents* contents) {
  if (encrypted == nullptr) return BadStore("has a damaged key");
  const auto size = static_cast<int>(password.size());
  Owned<PKCS8_PRIV_KEY_INFO, PKCS8_PRIV_KEY_INFO_free> info(PKCS8_decrypt(encrypted, password.c_str(), size));
  if (info == nullptr) info.reset(PKCS8_decrypt_ex(encrypted, password.c_str(), size, LegacyAlgorithms(), nullptr));
  return info == nullptr ? WrongKeyPassword(password) : AddKey(info.get(), contents);
}

// ---- PEM -----------------------------------------------------------------------------------------------------

// Removes white space, backslashes, and the escape sequences \n and \r. PEM text often contains these when it comes
// from a properties file or an environment variable.
std::string WithoutLineBreaks(absl::string_view body) {
  std::string text = absl::StrReplaceAll(body, {{"\\n", ""}, {"\\r", ""}});
  std::erase_if(text, [](char c) { return absl::ascii_isspace(c) || c == '\\'; });
  return text;
}

// Restores the line breaks that OpenSSL expects, including those in the headers of a traditionally encrypted key.
std::string CanonicalPem(absl::string_view label, absl::string_view body) {
  std::string pem = absl::StrCat(kPemBegin, label, kPemDashes, "\n");
  if (absl::ConsumePrefix(&body, "Proc-Type:4,ENCRYPTEDDEK-Info:")) {
    const size_t iv_digits = absl::StartsWith(body, "DES") ? 16 : 32;
    const absl::string_view cipher_and_iv = body.substr(0, body.find(',') + 1 + iv_digits);
    absl::StrAppend(&pem, "Proc-Type: 4,ENCRYPTED\nDEK-Info: ", cipher_and_iv, "\n\n");
    body.remove_prefix(cipher_and_iv.size());
  }
  for (size_t i = 0; i < body.size(); i += kPemLineBytes) absl::StrAppend(&pem, body.substr(i, kPemLineBytes), "\n");
  return absl::StrCat(pem, "-----END ", label, kPemDashes, "\n");
}

// Without this callback OpenSSL would prompt for the password on the terminal.
int GivePassword(char* into, int room, int, void* password) {
  const std::string& text = *static_cast<const std::string*>(password);
  if (text.empty() || text.size() > static_cast<size_t>(room)) return -1;
  std::copy(text.begin(), text.end(), into);
  return static_cast<int>(text.size());
}

absl::Status AddPemBlock(absl::string_view label, const std::string& body, const StoreRequest& request,
                         StoreContents* contents) {
  std::string der;
  if (label == "CERTIFICATE" || label == "X509 CERTIFICATE") {
    if (!absl::Base64Unescape(body, &der)) return BadStore("has a certificate that isn't valid base64");
    return AddDerCertificate(der, &contents->certificates);
  }
  if (!request.wants_keys || !absl::EndsWith(label, "PRIVATE KEY")) return absl::OkStatus();
  if (label == "ENCRYPTED PRIVATE KEY") {
    if (!absl::Base64Unescape(body, &der)) return BadStore("has a key that isn't valid base64");
    const unsigned char* cursor = BytesOf(der);
    const Owned<X509_SIG, X509_SIG_free> encrypted(d2i_X509_SIG(nullptr, &cursor, static_cast<int>(der.size())));
    return AddEncryptedKey(encrypted.get(), request.key_password, contents);
  }
  if (label == "OPENSSH PRIVATE KEY") return BadStore("has an SSH key, which TLS can't use");
  const std::string pem = CanonicalPem(label, body);
  std::string password = request.key_password;
  KeyPtr key(PEM_read_bio_PrivateKey(BioReading(pem).get(), nullptr, GivePassword, &password));
  if (key == nullptr) {
    return absl::StartsWith(body, "Proc-Type") ? WrongKeyPassword(password) : BadStore("has a damaged key");
  }
  contents->keys.push_back(std::move(key));
  return absl::OkStatus();
}

absl::Status ReadPem(absl::string_view text, const StoreRequest& request, StoreContents* contents) {
  for (size_t at = text.find(kPemBegin); at != absl::string_view::npos; at = text.find(kPemBegin)) {
    text.remove_prefix(at + kPemBegin.size());
    const absl::string_view label = text.substr(0, text.find(kPemDashes));
    const size_t begin = label.size() + kPemDashes.size();
    const size_t end = text.find(absl::StrCat("-----END ", label, kPemDashes), begin);
    if (end == absl::string_view::npos) {
      return BadStore(
          "has a PEM block without its END line; in a properties file, continue each line with a backslash");
    }
    const std::string body = WithoutLineBreaks(text.substr(begin, end - begin));
    if (absl::Status added = AddPemBlock(label, body, request, contents); !added.ok()) return added;
    text.remove_prefix(end);
  }
  return absl::OkStatus();
}

// ---- JKS -----------------------------------------------------------------------------------------------------

absl::Status AddJksKey(absl::string_view protected_key, const std::string& password, StoreContents* contents) {
  absl::StatusOr<std::string> der = DecryptJksKey(protected_key, password);
  if (!der.ok()) return der.status();
  const unsigned char* cursor = BytesOf(*der);
  const Owned<PKCS8_PRIV_KEY_INFO, PKCS8_PRIV_KEY_INFO_free> info(
      d2i_PKCS8_PRIV_KEY_INFO(nullptr, &cursor, static_cast<int>(der->size())));
  OPENSSL_cleanse(der->data(), der->size());
  return AddKey(info.get(), contents);
}

absl::Status ReadJks(absl::string_view bytes, const StoreRequest& request, StoreContents* contents) {
  const absl::StatusOr<std::vector<JksEntry>> entries = ParseJks(bytes, request.password);
  if (!entries.ok()) return entries.status();
  for (const JksEntry& entry : *entries) {
    if (request.wants_keys && !entry.protected_key.empty()) {
      if (absl::Status added = AddJksKey(entry.protected_key, request.key_password, contents); !added.ok())
        return added;
    }
    auto* const into = request.wants_keys && entry.protected_key.empty() ? &contents->spare : &contents->certificates;
    for (const absl::string_view der : entry.certificates) {
      if (absl::Status added = AddDerCertificate(der, into); !added.ok()) return added;
      // If a trust store has a key entry, Java trusts the key's own certificate, but not the rest of the chain.
      if (!request.wants_keys) break;
    }
  }
  return absl::OkStatus();
}

// ---- PKCS12 --------------------------------------------------------------------------------------------------
// PKCS12_parse can't take a separate password for the key, so the functions below parse the PKCS12 structure
// themselves.

using Bags = STACK_OF(PKCS12_SAFEBAG);
void FreeBags(Bags* bags) { sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free); }
void FreeSafes(STACK_OF(PKCS7) * safes) { sk_PKCS7_pop_free(safes, PKCS7_free); }

Bags* OpenSafe(PKCS7* safe, const char* password) {
  if (PKCS7_type_is_data(safe)) return PKCS12_unpack_p7data(safe);
  if (!PKCS7_type_is_encrypted(safe) || safe->d.encrypted == nullptr) return nullptr;
  const PKCS7_ENC_CONTENT* const content = safe->d.encrypted->enc_data;
  if (content == nullptr || content->enc_data == nullptr) return nullptr;
  if (Bags* const bags = PKCS12_unpack_p7encdata(safe, password, -1)) return bags;
  return static_cast<Bags*>(PKCS12_item_decrypt_d2i_ex(content->algorithm, ASN1_ITEM_rptr(PKCS12_SAFEBAGS), password,
                                                       -1, content->enc_data, 1, LegacyAlgorithms(), nullptr));
}

// Whether the bag has the attribute that keytool sets on certificates imported as trusted.
bool IsMarkedTrusted(const PKCS12_SAFEBAG* bag) {
  const Owned<ASN1_OBJECT, ASN1_OBJECT_free> mark(OBJ_txt2obj("2.16.840.1.113894.746875.1.1", /*no_name=*/1));
  return mark != nullptr && X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(bag), mark.get(), -1) >= 0;
}

// Adds the key or certificate of one PKCS12 bag to `contents`. A certificate that only completes a key's chain goes to
// `issuers` instead. Sets `has_entries` if Java takes the bag for an entry: a key, or a certificate marked as trusted.
absl::Status AddBag(PKCS12_SAFEBAG* bag, const StoreRequest& request, StoreContents* contents,
                    std::vector<CertificatePtr>* issuers, bool* has_entries) {
  const int type = PKCS12_SAFEBAG_get_nid(bag);
  if (type == NID_keyBag || type == NID_pkcs8ShroudedKeyBag) *has_entries = true;
  if (type == NID_keyBag && request.wants_keys) return AddKey(PKCS12_SAFEBAG_get0_p8inf(bag), contents);
  if (type == NID_pkcs8ShroudedKeyBag && request.wants_keys) {
    return AddEncryptedKey(PKCS12_SAFEBAG_get0_pkcs8(bag), request.key_password, contents);
  }
  if (type != NID_certBag) return absl::OkStatus();
  CertificatePtr certificate(PKCS12_SAFEBAG_get1_cert(bag));
  if (certificate == nullptr) return BadStore("has a damaged certificate");
  std::vector<CertificatePtr>* into = issuers;
  if (PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID) != nullptr) {
    into = &contents->certificates;
  } else if (IsMarkedTrusted(bag)) {
    *has_entries = true;
    into = request.wants_keys ? &contents->spare : &contents->certificates;
  }
  into->push_back(std::move(certificate));
  return absl::OkStatus();
}

absl::Status ReadPkcs12(PKCS12* store, const StoreRequest& request, StoreContents* contents) {
  const char* password = request.password.c_str();
  const auto locked = [&] {
    return BadStore(request.password.empty()
                        ? "is a PKCS12 file that needs the store's password"
                        : "can't be opened: the store's password is wrong, or the file is damaged");
  };
  if (PKCS12_mac_present(store) == 1 && PKCS12_verify_mac(store, password, -1) != 1) {
    // PKCS12 distinguishes an empty password from no password.
    if (!request.password.empty() || PKCS12_verify_mac(store, nullptr, 0) != 1) return locked();
    password = nullptr;
  }
  const Owned<STACK_OF(PKCS7), FreeSafes> safes(PKCS12_unpack_authsafes(store));
  if (safes == nullptr) return BadStore("is a damaged PKCS12 file");
  std::vector<CertificatePtr> issuers;
  bool has_entries = false;
  for (int i = 0; i < sk_PKCS7_num(safes.get()); ++i) {
    const Owned<Bags, FreeBags> bags(OpenSafe(sk_PKCS7_value(safes.get(), i), password));
    if (bags == nullptr) {
      if (PKCS12_mac_present(store) != 1) return locked();
      return BadStore("is a PKCS12 file whose encryption algorithm this OpenSSL doesn't support");
    }
    for (int j = 0; j < sk_PKCS12_SAFEBAG_num(bags.get()); ++j) {
      absl::Status added = AddBag(sk_PKCS12_SAFEBAG_value(bags.get(), j), request, contents, &issuers, &has_entries);
      if (!added.ok()) return added;
    }
  }
  // `issuers` holds the certificates that only complete a key's chain. Whether to add them depends on the store:
  // * A key store always needs them.
  // * In a trust store, Java trusts only the marked certificates and the keys' own. Trusting a key's issuer would admit
  //   every certificate that it has signed.
  // * A trust store made by the openssl tool has neither keys nor marks. Trust `issuers`, because it has nothing else.
  if (has_entries && !request.wants_keys) return absl::OkStatus();
  for (CertificatePtr& issuer : issuers) contents->certificates.push_back(std::move(issuer));
  return absl::OkStatus();
}

// ---- Any format ----------------------------------------------------------------------------------------------

absl::Status ReadStore(absl::string_view bytes, const StoreRequest& request, StoreContents* contents) {
  if (absl::StripAsciiWhitespace(bytes).empty()) return BadStore("is empty");
  if (IsJks(bytes)) return ReadJks(bytes, request, contents);
  const unsigned char* cursor = BytesOf(bytes);
  const Owned<PKCS12, PKCS12_free> store(d2i_PKCS12(nullptr, &cursor, static_cast<int>(bytes.size())));
  if (store != nullptr) return ReadPkcs12(store.get(), request, contents);
  if (absl::StrContains(bytes, kPemBegin)) return ReadPem(bytes, request, contents);
  if (AddDerCertificate(bytes, &contents->certificates).ok()) return absl::OkStatus();
  if (absl::StartsWith(bytes, "\xce\xce\xce\xce"))
    return BadStore("is a JCEKS file: convert it to PKCS12 with keytool");
  // A PEM file and a JKS file begin with these prefixes when they are base64-encoded, as in a Kubernetes secret.
  if (absl::StartsWith(bytes, "LS0tLS") || absl::StartsWith(bytes, "/u3+7Q"))
    return BadStore("is still base64-encoded: decode it first");
  return BadStore("is neither PEM, PKCS12 nor JKS, or is truncated; a PEM file must be saved as UTF-8");
}

absl::Status ReadFileStore(absl::string_view role, const std::string& path, const StoreRequest& request,
                           StoreContents* contents) {
  absl::StatusOr<std::string> bytes = ReadStoreFile(path);
  const absl::Status read = bytes.ok() ? ReadStore(*bytes, request, contents) : bytes.status();
  if (bytes.ok()) OPENSSL_cleanse(bytes->data(), bytes->size());
  return About(absl::StrCat(role, " ", ShownPath(path)), read);
}

// Reads the PEM certificates in a directory, and skips its other files.
void ReadTrustDirectory(const std::string& path, StoreContents* contents) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(path, error), end; !error && at != end; at.increment(error)) {
    const absl::StatusOr<std::string> text = ReadStoreFile(at->path().string());
    if (text.ok()) ReadPem(*text, {}, contents).IgnoreError();
  }
}

// Returns the certificate of `key`, and then its chain of issuers. If several certificates fit, a valid one wins.
std::vector<CertificatePtr> BuildChain(const EVP_PKEY* key, const StoreContents& contents) {
  std::vector<CertificatePtr> chain;
  const auto fits = [&](const CertificatePtr& each) {
    if (chain.empty()) return X509_check_private_key(each.get(), key) == 1;
    const auto is_same = [&](const CertificatePtr& link) { return X509_cmp(link.get(), each.get()) == 0; };
    return HasIssued(each.get(), chain.back().get()) && std::none_of(chain.begin(), chain.end(), is_same);
  };
  const auto find = [&](const std::vector<CertificatePtr>& among, bool only_valid) -> X509* {
    for (const CertificatePtr& each : among) {
      if (fits(each) && (!only_valid || IsValidNow(each.get()))) return each.get();
    }
    return nullptr;
  };
  while (chain.empty() || X509_self_signed(chain.back().get(), /*verify_signature=*/0) != 1) {
    X509* next = find(contents.certificates, /*only_valid=*/true);
    if (next == nullptr) next = find(contents.spare, /*only_valid=*/true);
    if (next == nullptr) next = find(contents.certificates, /*only_valid=*/false);
    if (next == nullptr || X509_up_ref(next) != 1) break;
    chain.emplace_back(next);
  }
  return chain;
}

// Reads the configured private key and its certificates. Returns their source for use in error messages, such as "the
// key file /etc/node.key". Returns an empty string if no key is configured.
absl::StatusOr<std::string> ReadOwnStore(const TlsOptions& options, StoreContents* contents) {
  const StoreRequest request{options.key_store_password, true,
                             options.key_password.empty() ? options.key_store_password : options.key_password};
  const bool has_key = !options.key_file.empty() || !options.key_pem.empty();
  const bool has_certificate = !options.certificate_file.empty() || !options.certificate_pem.empty();
  if ((!options.key_store_file.empty() && (has_key || has_certificate)) ||
      (!options.key_file.empty() && !options.key_pem.empty()) ||
      (!options.certificate_file.empty() && !options.certificate_pem.empty())) {
    return BadStore("the key or its certificate is given twice: set a key store, or PEM files, or PEM text");
  }
  absl::Status read;
  std::string name;
  const auto from_file = [&](absl::string_view role, const std::string& path) {
    if (path.empty() || !read.ok()) return;
    read = ReadFileStore(role, path, request, contents);
    absl::StrAppend(&name, name.empty() ? "" : " with ", role, " ", ShownPath(path));
  };
  const auto from_text = [&](absl::string_view role, const std::string& text) {
    if (text.empty() || !read.ok()) return;
    read = About(role, ReadStore(text, request, contents));
    absl::StrAppend(&name, name.empty() ? "" : " with ", role);
  };
  from_file("the key store", options.key_store_file);
  from_file("the key file", options.key_file);
  from_text("ssl.keystore.key", options.key_pem);
  from_file("the certificate file", options.certificate_file);
  from_text("ssl.keystore.certificate.chain", options.certificate_pem);
  if (!read.ok()) return read;
  return name;
}

}  // namespace

absl::StatusOr<std::vector<KeyAndChain>> LoadKeysAndChains(const TlsOptions& options) {
  const ClearsOpenSslErrors clears;
  StoreContents contents;
  const absl::StatusOr<std::string> name = ReadOwnStore(options, &contents);
  if (!name.ok()) return name.status();
  std::vector<KeyAndChain> keys;
  if (name->empty()) return keys;
  if (contents.keys.empty()) return BadStore(absl::StrCat(*name, " has no private key"));
  if (contents.certificates.empty() && contents.spare.empty()) {
    return BadStore(absl::StrCat(*name, " has no certificate"));
  }
  for (KeyPtr& key : contents.keys) {
    std::vector<CertificatePtr> chain = BuildChain(key.get(), contents);
    if (!chain.empty()) keys.push_back({std::move(key), std::move(chain)});
  }
  if (keys.empty()) return BadStore(absl::StrCat(*name, " has no certificate that belongs to its key"));
  std::stable_partition(keys.begin(), keys.end(), [](const KeyAndChain& own) { return IsValidNow(own.certificate()); });
  return keys;
}

absl::StatusOr<KeyAndChain> LoadKeyAndChain(const TlsOptions& options) {
  absl::StatusOr<std::vector<KeyAndChain>> keys = LoadKeysAndChains(options);
  if (!keys.ok()) return keys.status();
  return keys->empty() ? KeyAndChain{} : std::move(keys->front());
}

absl::StatusOr<std::vector<CertificatePtr>> LoadTrusted(const TlsOptions& options) {
  const ClearsOpenSslErrors clears;
  const std::string& path = options.trust_store_file;
  if (path.empty() && options.trust_pem.empty()) return std::vector<CertificatePtr>();
  if (!path.empty() && !options.trust_pem.empty()) {
    return BadStore("the trusted certificates are given twice: set a trust store, or PEM text");
  }
  const std::string name = path.empty() ? "ssl.truststore.certificates" : "the trust store " + ShownPath(path);
  StoreContents contents;
  absl::Status read;
  std::error_code ignored;
  if (path.empty()) {
    read = About(name, ReadStore(options.trust_pem, {}, &contents));
  } else if (std::filesystem::is_directory(path, ignored)) {
    ReadTrustDirectory(path, &contents);
  } else {
    read = ReadFileStore("the trust store", path, {options.trust_store_password, false, ""}, &contents);
  }
  if (!read.ok()) return read;
  if (contents.certificates.empty()) return BadStore(absl::StrCat(name, " has no certificate"));
  return std::move(contents.certificates);
}

}  // namespace quorate::net

namespace quorate {

// ---- PEM texts ------------------------------------------------------------------------------------------------------
//
// Implements WithPemTexts (quorate/security.h).

namespace {

// Returns false if OpenSSL fails. `key` may be null.
bool WritePemText(const std::vector<net::CertificatePtr>& certificates, EVP_PKEY* key, std::string* out) {
  const net::BioPtr bio(BIO_new(BIO_s_mem()));
  bool written = bio != nullptr;
  for (const net::CertificatePtr& each : certificates)
    written = written && PEM_write_bio_X509(bio.get(), each.get()) == 1;
  if (key != nullptr) {
    written = written && PEM_write_bio_PrivateKey(bio.get(), key, nullptr, nullptr, 0, nullptr, nullptr) == 1;
  }
  if (!written) return false;
  out->resize(BIO_ctrl_pending(bio.get()));
  const int size = static_cast<int>(out->size());
  return size == 0 || BIO_read(bio.get(), out->data(), size) == size;
}

}  // namespace

absl::StatusOr<TlsOptions> WithPemTexts(const TlsOptions& options) {
  const net::ClearsOpenSslErrors clears;
  const absl::StatusOr<net::KeyAndChain> own = net::LoadKeyAndChain(options);
  if (!own.ok()) return own.status();
  const absl::StatusOr<std::vector<net::CertificatePtr>> trusted = net::LoadTrusted(options);
  if (!trusted.ok()) return trusted.status();
  TlsOptions texts = options;
  for (std::string* field : {&texts.key_store_file, &texts.key_store_password, &texts.key_file, &texts.certificate_file,
                             &texts.key_password, &texts.trust_store_file, &texts.trust_store_password}) {
    field->clear();
  }
  if (!WritePemText({}, own->key.get(), &texts.key_pem) || !WritePemText(own->chain, nullptr, &texts.certificate_pem) ||
      !WritePemText(*trusted, nullptr, &texts.trust_pem)) {
    return absl::InternalError(absl::StrCat("PEM can't be written: ", net::TakeOpenSslError()));
  }
  return texts;
}

}  // namespace quorate
