#include "fuzz/fuzz.h"
#include "net/jks.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace quorate;
  const absl::string_view bytes = fuzz::AsText(data, size);
  // An empty password makes the parser skip the integrity check. Otherwise that check would reject mutated input before
  // the entries are parsed.
  const absl::StatusOr<std::vector<net::JksEntry>> entries = net::ParseJks(bytes, "");
  fuzz::Promise(entries.ok() || !net::ParseJks(bytes, "store-password").ok(),
                "the keystore was rejected without a password, but accepted with one");
  if (!entries.ok()) return 0;
  size_t total = 0;
  for (const net::JksEntry& entry : *entries) {
    total += entry.protected_key.size();
    for (const absl::string_view certificate : entry.certificates) total += certificate.size();
    const absl::StatusOr<std::string> key = net::DecryptJksKey(entry.protected_key, "key-password");
    fuzz::Promise(!key.ok() || key->size() < entry.protected_key.size(),
                  "the decrypted key isn't shorter than the encrypted key");
  }
  fuzz::Promise(total <= size, "the keys and certificates add up to more bytes than the file has");
  return 0;
}
