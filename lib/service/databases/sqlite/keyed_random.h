// File: service/databases/sqlite/keyed_random.h
//
// The bytes of random() and randomblob() for one record or migration, once the database has its key.
//
// They are the key stream of AES-256 in counter mode. Its key is an HMAC-SHA-256 of the record's offset, time and data,
// under the database's key. The data count because a failed trial may have shown some bytes in its error, and another
// record then gets the same offset. Members of different releases apply one log, so all this is part of the format.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_KEYED_RANDOM_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_KEYED_RANDOM_H_

#include <cstddef>
#include <memory>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/types.h"

struct evp_cipher_ctx_st;

namespace quorate::databases {

class KeyedRandom {
 public:
  KeyedRandom(absl::string_view key, Offset offset, absl::Time time, absl::string_view data);

  // False if OpenSSL has failed.
  bool Fill(unsigned char* bytes, size_t size);

 private:
  struct Free {
    void operator()(evp_cipher_ctx_st* cipher) const;
  };
  std::unique_ptr<evp_cipher_ctx_st, Free> cipher_;  // null after a failure
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_KEYED_RANDOM_H_
