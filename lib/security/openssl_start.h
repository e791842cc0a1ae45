// File: security/openssl_start.h
//
// OpenSSL frees its state in an exit handler, while the threads of a node or client may still use it. Only the
// process's first call into OpenSSL can decline that handler.
//
// Thread-safe.
#ifndef QUORATE_SECURITY_OPENSSL_START_H_
#define QUORATE_SECURITY_OPENSSL_START_H_

#include <openssl/crypto.h>

namespace quorate::security {

// Call it before anything that may be the first use of OpenSSL. If it fails, that use does too.
inline void StartOpenSsl() { OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr); }

}  // namespace quorate::security

#endif  // QUORATE_SECURITY_OPENSSL_START_H_
