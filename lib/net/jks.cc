#include "net/jks.h"

#include <openssl/crypto.h>
#include <openssl/pkcs12.h>

#include <cstdint>
#include <initializer_list>

#include "absl/strings/match.h"
#include "net/openssl.h"

namespace quorate::net {
namespace {

constexpr absl::string_view kJksMagic = "\xfe\xed\xfe\xed";
constexpr size_t kSha1Bytes = 20;
constexpr uint32_t kKeyEntry = 1;
constexpr uint32_t kTrustedEntry = 2;
// The integrity check of JKS hashes the password, then this text, and then the contents.
constexpr absl::string_view kJksWhitener = "Mighty Aphrodite";

// Reads big-endian fields. Once a read goes past the end of the input, ok() is false and every later read returns
// nothing.
class JksFields {
 public:
  explicit JksFields(absl::string_view bytes) : rest_(bytes) {}

  absl::string_view Bytes(size_t size) {
    ok_ = ok_ && size <= rest_.size();
    if (!ok_) return {};
    const absl::string_view bytes = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return bytes;
  }
  uint32_t Number(size_t size) {
    uint32_t number = 0;
    for (const char byte : Bytes(size)) number = number << 8 | static_cast<uint8_t>(byte);
    return number;
  }
  absl::string_view Text() { return Bytes(Number(2)); }
  absl::string_view Blob() { return Bytes(Number(4)); }

  [[nodiscard]] bool ok() const { return ok_; }
  [[nodiscard]] size_t left() const { return rest_.size(); }

 private:
  absl::string_view rest_;
  bool ok_ = true;
};

std::string Utf16Of(absl::string_view password) {
  if (password.empty()) return "";
  unsigned char* wide = nullptr;
  int size = 0;
  if (OPENSSL_utf82uni(password.data(), static_cast<int>(password.size()), &wide, &size) == nullptr) return "";
  std::string result(wide, wide + size - 2);  // without the terminator
  OPENSSL_clear_free(wide, static_cast<size_t>(size));
  return result;
}

// Returns an empty string if OpenSSL refuses to use SHA-1.
std::string Sha1Of(std::initializer_list<absl::string_view> parts) {
  const Owned<EVP_MD_CTX, EVP_MD_CTX_free> context(EVP_MD_CTX_new());
  bool ok = context != nullptr && EVP_DigestInit_ex(context.get(), EVP_sha1(), nullptr) == 1;
  for (const absl::string_view part : parts) ok = ok && EVP_DigestUpdate(context.get(), part.data(), part.size()) == 1;
  unsigned char digest[EVP_MAX_MD_SIZE];
  if (!ok || EVP_DigestFinal_ex(context.get(), digest, nullptr) != 1) return "";
  return {digest, digest + kSha1Bytes};
}

bool IsSameDigest(absl::string_view a, absl::string_view b) {
  return a.size() == kSha1Bytes && b.size() == kSha1Bytes && CRYPTO_memcmp(a.data(), b.data(), kSha1Bytes) == 0;
}

}  // namespace

bool IsJks(absl::string_view bytes) { return absl::StartsWith(bytes, kJksMagic); }

absl::StatusOr<std::vector<JksEntry>> ParseJks(absl::string_view bytes, absl::string_view password) {
  const ClearsOpenSslErrors clears;
  JksFields fields(bytes);
  if (fields.Bytes(kJksMagic.size()) != kJksMagic) return absl::InvalidArgumentError("is not a JKS file");
  const uint32_t version = fields.Number(4);
  if (fields.ok() && version != 1 && version != 2) return absl::InvalidArgumentError("has an unknown JKS version");
  std::vector<JksEntry> entries;
  for (uint32_t count = fields.Number(4); count > 0 && fields.ok(); --count) {
    const uint32_t tag = fields.Number(4);
    if (fields.ok() && tag != kKeyEntry && tag != kTrustedEntry) {
      return absl::InvalidArgumentError("is a damaged JKS file: an entry is neither a key nor a certificate");
    }
    fields.Text();    // the alias
    fields.Bytes(8);  // the entry's creation time
    JksEntry& entry = entries.emplace_back();
    if (tag == kKeyEntry) entry.protected_key = fields.Blob();
    for (uint32_t chain = tag == kKeyEntry ? fields.Number(4) : 1; chain > 0 && fields.ok(); --chain) {
      if (version == 2) fields.Text();  // "X.509"
      entry.certificates.push_back(fields.Blob());
    }
  }
  const absl::string_view contents = bytes.substr(0, bytes.size() - fields.left());
  const absl::string_view digest = fields.Bytes(kSha1Bytes);
  if (!fields.ok()) return absl::InvalidArgumentError("is a damaged JKS file: it ends too early");
  if (!password.empty() && !IsSameDigest(digest, Sha1Of({Utf16Of(password), kJksWhitener, contents}))) {
    return absl::InvalidArgumentError("can't be opened: the store's password is wrong, or the file is damaged");
  }
  return entries;
}

// `protected_key` wraps three parts: a salt, the encrypted key, and the key's digest. To decrypt the key, XOR it with a
// sequence of SHA-1 digests. The first digest of the sequence is SHA-1(password, salt). Each later digest is
// SHA-1(password, previous digest).
absl::StatusOr<std::string> DecryptJksKey(absl::string_view protected_key, absl::string_view password) {
  const ClearsOpenSslErrors clears;
  const unsigned char* cursor = BytesOf(protected_key);
  const Owned<X509_SIG, X509_SIG_free> wrapper(d2i_X509_SIG(nullptr, &cursor, static_cast<int>(protected_key.size())));
  const ASN1_OCTET_STRING* octets = nullptr;
  if (wrapper != nullptr) X509_SIG_get0(wrapper.get(), nullptr, &octets);
  const absl::string_view bytes = octets == nullptr ? absl::string_view() : ViewOf(octets);
  if (bytes.size() <= 2 * kSha1Bytes) return absl::InvalidArgumentError("is a damaged JKS file: its key is malformed");

  const std::string wide = Utf16Of(password);
  std::string key(bytes.substr(kSha1Bytes, bytes.size() - 2 * kSha1Bytes));
  std::string pad(bytes.substr(0, kSha1Bytes));
  for (size_t i = 0; i < key.size(); ++i) {
    if (i % kSha1Bytes == 0) pad = Sha1Of({wide, pad});
    if (pad.empty())
      return absl::InvalidArgumentError("is a JKS file, and this OpenSSL doesn't allow the SHA-1 that JKS needs");
    key[i] = static_cast<char>(key[i] ^ pad[i % kSha1Bytes]);
  }
  if (!IsSameDigest(bytes.substr(bytes.size() - kSha1Bytes), Sha1Of({wide, key}))) {
    return absl::InvalidArgumentError("has a key that the password doesn't decrypt: check ssl.key.password");
  }
  return key;
}

}  // namespace quorate::net
