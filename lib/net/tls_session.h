// File: net/tls_session.h
//
// The TLS state of one connection, over a non-blocking socket that the caller owns.
//
// After the handshake, OpenSSL never touches the socket. Read fetches many TLS records with one system call and
// decrypts all of them. So no complete TLS record stays hidden in the session after a Read, and the caller can wait
// for input by polling the socket, as it would without TLS. Encrypt returns many records, which the caller sends with
// one write. An idle session holds no buffer.
//
// Handshake runs on one thread at a time. After the handshake, one thread may call Read while another thread calls
// Encrypt.
#ifndef QUORATE_NET_TLS_SESSION_H_
#define QUORATE_NET_TLS_SESSION_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "base/mutex.h"
#include "net/connection.h"

struct ssl_st;

namespace quorate::net {

class CurrentTrust;
class PrincipalMapper;

// Errors are Unauthenticated if TLS itself failed, and Unavailable if the connection broke.
class TlsSession {
 public:
  static constexpr size_t kRecordBytes = 16u << 10;
  static constexpr size_t kReadRoomMin = 2 * kRecordBytes;

  // TlsContext calls this. The session owns `ssl`, even after an error. If `admits_unknown`, a client whose
  // certificate gives it no principal is anonymous instead of refused.
  static absl::StatusOr<std::shared_ptr<TlsSession>> Make(ssl_st* ssl, std::shared_ptr<const PrincipalMapper> mapper,
                                                          bool admits_unknown);
  ~TlsSession();
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  // Lets Read and Encrypt fail once `trust` no longer covers the peer. `version` is what it had when the session's
  // settings were taken. TlsContext calls this.
  void Follow(std::shared_ptr<const CurrentTrust> trust, uint64_t version);

  // Gives a server session the first bytes of the ClientHello, which the accept loop has already read from the socket.
  // Call it before Handshake.
  void Unread(std::string bytes);
  enum class Step : uint8_t { kDone, kWantsRead, kWantsWrite };
  // Advances the handshake until the socket would block. It reads a bounded number of bytes, and never reads past the
  // end of the handshake.
  absl::StatusOr<Step> Handshake(int socket);
  // The peer's principal, as described at Connection::principal. It is valid once the handshake is complete.
  [[nodiscard]] const std::string& principal() const { return principal_; }

  struct Received {
    size_t bytes = 0;    // if 0 and not `ended`, wait until the socket is readable
    bool ended = false;  // the other side has closed; `bytes` is 0 then
  };
  // Reads from the socket and decrypts into `first`, then into `second`. Together the two buffers must have at least
  // kReadRoomMin bytes.
  absl::StatusOr<Received> Read(int socket, absl::Span<char> first, absl::Span<char> second = {});

  // Encrypts `parts`, packed into full TLS records. The result is valid until this thread calls Encrypt again on any
  // session. The caller must write every result completely, and in the order of the Encrypt calls.
  absl::StatusOr<absl::string_view> Encrypt(absl::Span<const absl::string_view> parts);
  // Tries once to send close_notify. Call it only if all encrypted bytes were written.
  void SendCloseNotify(int socket);

 private:
  friend struct TlsCallbacks;

  TlsSession(ssl_st* ssl, std::shared_ptr<const PrincipalMapper> mapper, bool admits_unknown);
  absl::Status Identify() QUORATE_REQUIRES(mutex_);
  void CheckStillTrusted() QUORATE_REQUIRES(mutex_);
  absl::Status Fail(bool in_handshake) QUORATE_REQUIRES(mutex_);
  absl::StatusOr<size_t> Decrypt(absl::Span<char> first, absl::Span<char> second) QUORATE_REQUIRES(mutex_);
  bool WriteRecords(absl::string_view plain) QUORATE_REQUIRES(mutex_);

  const std::shared_ptr<const PrincipalMapper> mapper_;
  const bool admits_unknown_;
  std::string principal_ = kAnonymousPrincipal;
  bool ended_ = false;  // only the reading thread uses it

  Mutex mutex_;
  ssl_st* const ssl_ QUORATE_PT_GUARDED_BY(mutex_);
  absl::Status failure_ QUORATE_GUARDED_BY(mutex_);
  std::shared_ptr<const CurrentTrust> trust_ QUORATE_GUARDED_BY(mutex_);
  uint64_t trust_version_ QUORATE_GUARDED_BY(mutex_) = 0;  // the last one that has covered the peer
  // OpenSSL's callbacks use the fields below. The callbacks run only while mutex_ is held.
  int handshake_socket_ = -1;  // the socket while Handshake runs, otherwise -1
  size_t handshake_bytes_ = 0;
  int socket_error_ = 0;  // an errno; -1 means the end of the input
  std::string unread_;
  absl::string_view input_;
  std::string* output_ = nullptr;
  std::string control_;  // records that OpenSSL wrote during a read; sent before the next output
  std::string certificate_problem_;
  bool is_unverified_ = false;  // the certificate has failed a check, and the handshake went on
};

}  // namespace quorate::net

#endif  // QUORATE_NET_TLS_SESSION_H_
