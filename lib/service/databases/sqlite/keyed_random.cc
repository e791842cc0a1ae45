#include "service/databases/sqlite/keyed_random.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <array>
#include <cstring>
#include <string>

#include "absl/strings/str_cat.h"

namespace quorate::databases {

void KeyedRandom::Free::operator()(evp_cipher_ctx_st* cipher) const { EVP_CIPHER_CTX_free(cipher); }

KeyedRandom::KeyedRandom(absl::string_view key, Offset offset, absl::Time time, absl::string_view data)
    : cipher_(EVP_CIPHER_CTX_new()) {
  const std::string record = absl::StrCat(offset.value(), " ", absl::ToUnixMillis(time), " ", data);
  std::array<unsigned char, EVP_MAX_MD_SIZE> own_key = {};
  const std::array<unsigned char, EVP_MAX_IV_LENGTH> counter = {};
  const bool is_ready =
      cipher_ != nullptr &&
      HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
           reinterpret_cast<const unsigned char*>(record.data()), record.size(), own_key.data(), nullptr) != nullptr &&
      EVP_EncryptInit_ex(cipher_.get(), EVP_aes_256_ctr(), nullptr, own_key.data(), counter.data()) == 1;
  if (!is_ready) cipher_.reset();
}

// SQLite has no blob whose size exceeds an int.
bool KeyedRandom::Fill(unsigned char* bytes, size_t size) {
  std::memset(bytes, 0, size);
  int filled = 0;
  return cipher_ != nullptr && EVP_EncryptUpdate(cipher_.get(), bytes, &filled, bytes, static_cast<int>(size)) == 1;
}

}  // namespace quorate::databases
