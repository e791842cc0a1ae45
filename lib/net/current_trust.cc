#include "net/current_trust.h"

#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>

#include <utility>

#include "base/invariant.h"
#include "net/openssl.h"

namespace quorate::net {

void CurrentTrust::Replace(std::shared_ptr<ssl_ctx_st> context) {
  const MutexLock lock(mutex_);
  context_ = std::move(context);
  version_.fetch_add(1, std::memory_order_release);
}

bool CurrentTrust::Covers(const ssl_st* connection) const {
  std::shared_ptr<ssl_ctx_st> context;
  {
    const MutexLock lock(mutex_);
    context = context_;
  }
  if (!QUORATE_INVARIANT(context != nullptr, "version=", version())) return false;
  const ClearsOpenSslErrors clears;
  const Owned<X509_STORE_CTX, X509_STORE_CTX_free> check(X509_STORE_CTX_new());
  if (check == nullptr ||
      X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context.get()), SSL_get0_peer_certificate(connection),
                          SSL_get_peer_cert_chain(connection)) != 1) {
    return false;
  }
  X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_NO_CHECK_TIME);
  return X509_verify_cert(check.get()) == 1;
}

}  // namespace quorate::net
