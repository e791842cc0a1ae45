// WithPemTexts of quorate/security.h.
#include <openssl/pem.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/key_store.h"
#include "net/openssl.h"
#include "quorate/security.h"

namespace quorate {
namespace {

// False: OpenSSL failed. `key` may be null.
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
