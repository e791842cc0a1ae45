#include "net/own_keys.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "net/certificate_facts.h"

namespace quorate::net {
namespace {

void FreeStack(STACK_OF(X509) * certificates) { sk_X509_free(certificates); }

// A greater result is a better fit.
std::tuple<bool, bool> FitFor(int purpose, const KeyAndChain& own) {
  return {IsValidNow(own.certificate()), X509_check_purpose(own.certificate(), purpose, /*ca=*/0) == 1};
}

}  // namespace

OwnKeys ChooseKeys(std::vector<KeyAndChain> keys, const std::vector<CertificatePtr>& trusted) {
  OwnKeys own;
  own.all = std::move(keys);
  if (own.all.empty()) return own;
  const auto best_by = [&](const auto& fit) {
    return &*std::max_element(own.all.begin(), own.all.end(),
                              [&](const KeyAndChain& a, const KeyAndChain& b) { return fit(a) < fit(b); });
  };
  own.client = best_by([&](const KeyAndChain& each) {
    return std::pair(FitFor(X509_PURPOSE_SSL_CLIENT, each), AuthorityOf(each, trusted) != nullptr);
  });
  own.server = {best_by([](const KeyAndChain& each) { return FitFor(X509_PURPOSE_SSL_SERVER, each); })};

  // The handshake chooses among keys of different types. Any client may get any of them, so a further key must be valid
  // for all of the first key's host names.
  const std::set<std::string> hosts = AlternativeNamesOf(own.server.front()->certificate());
  std::set<int> types = {EVP_PKEY_get_base_id(own.server.front()->key.get())};
  for (const KeyAndChain& each : own.all) {
    const std::set<std::string> covered = AlternativeNamesOf(each.certificate());
    const bool has_hosts = hosts.empty() ? X509_subject_name_cmp(each.certificate(), own.server[0]->certificate()) == 0
                                         : std::includes(covered.begin(), covered.end(), hosts.begin(), hosts.end());
    if (!has_hosts || FitFor(X509_PURPOSE_SSL_SERVER, each) != std::tuple(true, true)) continue;
    if (types.insert(EVP_PKEY_get_base_id(each.key.get())).second) own.server.push_back(&each);
  }
  return own;
}

const X509* AuthorityOf(const KeyAndChain& own, const std::vector<CertificatePtr>& trusted) {
  const X509* authority = nullptr;
  for (const CertificatePtr& each : trusted) {
    const auto is_vouched_for = [&](const CertificatePtr& link) {
      return X509_cmp(each.get(), link.get()) == 0 || HasIssued(each.get(), link.get());
    };
    if (std::none_of(own.chain.begin(), own.chain.end(), is_vouched_for)) continue;
    if (authority == nullptr || EndOf(each.get()) > EndOf(authority)) authority = each.get();
  }
  return authority;
}

bool FillTrustStore(X509_STORE* store, const std::vector<CertificatePtr>& trusted) {
  if (trusted.empty()) return X509_STORE_set_default_paths(store) == 1;
  // As in Java, a trusted certificate needn't be a root.
  return X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN) == 1 &&
         std::all_of(trusted.begin(), trusted.end(),
                     [&](const CertificatePtr& each) { return X509_STORE_add_cert(store, each.get()) == 1; });
}

int VerifyOwn(X509_STORE* store, const KeyAndChain& own, int purpose) {
  const Owned<STACK_OF(X509), FreeStack> chain(sk_X509_new_null());
  const Owned<X509_STORE_CTX, X509_STORE_CTX_free> check(X509_STORE_CTX_new());
  bool ok = chain != nullptr && check != nullptr;
  for (size_t i = 1; ok && i < own.chain.size(); ++i) ok = sk_X509_push(chain.get(), own.chain[i].get()) > 0;
  if (!ok || X509_STORE_CTX_init(check.get(), store, own.certificate(), chain.get()) != 1 ||
      X509_STORE_CTX_set_purpose(check.get(), purpose) != 1) {
    return X509_V_ERR_OUT_OF_MEM;
  }
  return X509_verify_cert(check.get()) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(check.get());
}

}  // namespace quorate::net
