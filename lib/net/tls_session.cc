#include "net/tls_session.h"

#include <openssl/ssl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <new>
#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "net/current_trust.h"
#include "net/openssl.h"
#include "net/principal_mapper.h"

namespace quorate::net {
namespace {

// Limits the bytes that a handshake may read. That is enough for a hello message and a chain of a dozen large
// certificates.
constexpr size_t kHandshakeBytesMax = 64u << 10;
constexpr size_t kControlBytesMax = 4u << 10;
constexpr size_t kReadAheadBytes = 256u << 10;

bool IsTemporary(int error) { return error == EAGAIN || error == EWOULDBLOCK || error == EINTR; }

// Returns null if the buffer can't be allocated.
char* ReadAheadBuffer() {
  thread_local std::unique_ptr<char[]> buffer;
  if (buffer == nullptr) buffer.reset(new (std::nothrow) char[kReadAheadBytes]);
  return buffer.get();
}

// A thread that calls exit loses its thread_local objects first, and a static object's destructor may then still send.
std::string& RecordsOfThread() {
  thread_local std::string* records = nullptr;
  thread_local bool is_ending = false;
  struct Owner {
    ~Owner() {
      delete std::exchange(records, nullptr);
      is_ending = true;
    }
  };
  if (records != nullptr) return *records;
  records = new std::string;
  if (!is_ending) thread_local const Owner owner;
  return *records;
}

std::string DescribeAlert(int alert, bool is_server) {
  const absl::string_view other = is_server ? "the client" : "the server";
  const absl::string_view own = is_server ? "this server's" : "this client's";
  switch (alert) {
    case SSL_AD_CERTIFICATE_REQUIRED:
      return absl::StrCat(other, " requires a certificate, but none was sent: set ssl.keystore.location");
    case SSL_AD_UNKNOWN_CA:
      return absl::StrCat(other, " doesn't trust the authority of ", own, " certificate");
    case SSL_AD_CERTIFICATE_EXPIRED:
      return absl::StrCat(other, " says that ", own, " certificate has expired");
    case SSL_AD_BAD_CERTIFICATE:
    case SSL_AD_CERTIFICATE_UNKNOWN:
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
      return absl::StrCat(other, " refused ", own, " certificate: check its authority, host names and purposes");
    case SSL_AD_PROTOCOL_VERSION:
      return absl::StrCat(other, " has no TLS version in common with this side (ssl.enabled.protocols)");
    case SSL_AD_HANDSHAKE_FAILURE:
      if (is_server) break;
      return "the server refused the handshake: its port isn't a TLS port, or no cipher suite is common to both "
             "sides, or the server requires a client certificate";
    default:
      break;
  }
  return absl::StrCat(other, " sent the alert '", SSL_alert_desc_string_long(alert), "'");
}

std::string DescribeReason(int reason, bool is_server) {
  if (reason > SSL_AD_REASON_OFFSET) return DescribeAlert(reason - SSL_AD_REASON_OFFSET, is_server);
  switch (reason) {
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return "the client showed no certificate, but this listener has ssl.client.auth=required";
    case SSL_R_NO_SHARED_CIPHER:
      return "no cipher suite is common to both sides and usable with the server's key: check ssl.cipher.suites";
    case SSL_R_UNSUPPORTED_PROTOCOL:
      return "no TLS version is common to both sides (ssl.enabled.protocols)";
    case SSL_R_WRONG_VERSION_NUMBER:
      return "the other side doesn't speak TLS";
    default:
      return TakeOpenSslError();
  }
}

}  // namespace

// Callbacks for OpenSSL. OpenSSL calls them to read and write a session's bytes, and to report the result of each
// certificate check.
struct TlsCallbacks {
  static int Read(BIO* bio, char* into, size_t room, size_t* count) {
    auto* const session = static_cast<TlsSession*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    if (!session->input_.empty()) {
      *count = std::min(room, session->input_.size());
      std::memcpy(into, session->input_.data(), *count);
      session->input_.remove_prefix(*count);
      return 1;
    }
    if (session->handshake_socket_ >= 0) {
      if (session->handshake_bytes_ > kHandshakeBytesMax) return 0;
      const ssize_t n = ::recv(session->handshake_socket_, into, room, MSG_DONTWAIT);
      if (n > 0) {
        *count = static_cast<size_t>(n);
        session->handshake_bytes_ += *count;
        return 1;
      }
      if (n == 0 || !IsTemporary(errno)) {
        session->socket_error_ = n == 0 ? -1 : errno;
        return 0;
      }
    }
    BIO_set_retry_read(bio);
    return 0;
  }

  static int Write(BIO* bio, const char* from, size_t size, size_t* count) {
    auto* const session = static_cast<TlsSession*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    if (session->handshake_socket_ < 0) {
      if (session->output_ == nullptr && session->control_.size() > kControlBytesMax) return 0;
      try {
        (session->output_ == nullptr ? session->control_ : *session->output_).append(from, size);
      } catch (const std::bad_alloc&) {
        return 0;
      }
      *count = size;
      return 1;
    }
    const ssize_t n = ::send(session->handshake_socket_, from, size, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (n >= 0) {
      *count = static_cast<size_t>(n);
      return 1;
    }
    if (IsTemporary(errno)) {
      BIO_set_retry_write(bio);
    } else {
      session->socket_error_ = errno;
    }
    return 0;
  }

  // NOLINTNEXTLINE(google-runtime-int): OpenSSL's signature
  static long Control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

  static const BIO_METHOD* Method() {
    static const BIO_METHOD* const method = [] {
      BIO_METHOD* const made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "quorate");
      if (made == nullptr) return made;
      BIO_meth_set_read_ex(made, Read);
      BIO_meth_set_write_ex(made, Write);
      BIO_meth_set_ctrl(made, Control);
      return made;
    }();
    return method;
  }

  // Saves a readable description of a failed certificate check. Only a client that stays anonymous passes despite it.
  static int OnVerified(int ok, X509_STORE_CTX* store) {
    if (ok == 1) return ok;
    auto* const ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
    auto* const session = static_cast<TlsSession*>(SSL_get_app_data(ssl));
    if (session->admits_unknown_) {
      session->is_unverified_ = true;
      return 1;
    }
    const X509* const certificate = X509_STORE_CTX_get0_cert(store);
    const X509* const culprit = X509_STORE_CTX_get_current_cert(store);
    const int error = X509_STORE_CTX_get_error(store);
    std::string& problem = session->certificate_problem_;
    problem = absl::StrCat(SSL_is_server(ssl) == 1 ? "the client's" : "the server's", " certificate '",
                           certificate == nullptr ? "" : ShownSubject(SubjectOf(certificate)), "' ");
    switch (error) {
      case X509_V_ERR_HOSTNAME_MISMATCH:
      case X509_V_ERR_IP_ADDRESS_MISMATCH:
        problem += "doesn't name the host that was dialled (ssl.endpoint.identification.algorithm)";
        break;
      case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
      case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
      case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
      case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
      case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
        problem += "isn't signed by a trusted authority (ssl.truststore.location)";
        break;
      default:
        problem += "is refused";
        if (culprit != nullptr && X509_STORE_CTX_get_error_depth(store) > 0) {
          absl::StrAppend(&problem, " because of its authority '", ShownSubject(SubjectOf(culprit)), "'");
        }
        absl::StrAppend(&problem, ": ", X509_verify_cert_error_string(error));
    }
    return ok;
  }
};

TlsSession::TlsSession(ssl_st* ssl, std::shared_ptr<const PrincipalMapper> mapper, bool admits_unknown)
    : mapper_(std::move(mapper)), admits_unknown_(admits_unknown), ssl_(ssl) {}

TlsSession::~TlsSession() { SSL_free(ssl_); }

absl::StatusOr<std::shared_ptr<TlsSession>> TlsSession::Make(ssl_st* ssl, std::shared_ptr<const PrincipalMapper> mapper,
                                                             bool admits_unknown) {
  std::shared_ptr<TlsSession> session(new TlsSession(ssl, std::move(mapper), admits_unknown));
  BIO* const bio = TlsCallbacks::Method() == nullptr ? nullptr : BIO_new(TlsCallbacks::Method());
  if (bio == nullptr) return absl::ResourceExhaustedError("there is no memory for a TLS session");
  BIO_set_data(bio, session.get());
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl, bio, bio);
  if (SSL_set_app_data(ssl, session.get()) != 1) {
    return absl::ResourceExhaustedError("there is no memory for a TLS session");
  }
  SSL_set_verify(ssl, SSL_get_verify_mode(ssl), TlsCallbacks::OnVerified);
  return session;
}

void TlsSession::Follow(std::shared_ptr<const CurrentTrust> trust, uint64_t version) {
  const MutexLock lock(mutex_);
  trust_ = std::move(trust);
  trust_version_ = version;
}

void TlsSession::Unread(std::string bytes) {
  unread_ = std::move(bytes);
  input_ = unread_;
}

absl::StatusOr<TlsSession::Step> TlsSession::Handshake(int socket) {
  const MutexLock lock(mutex_);
  if (!failure_.ok()) return failure_;
  ERR_clear_error();
  handshake_socket_ = socket;
  const int result = SSL_do_handshake(ssl_);
  handshake_socket_ = -1;
  if (result == 1) {
    failure_ = Identify();
    if (!failure_.ok()) return failure_;
    return Step::kDone;
  }
  const int error = SSL_get_error(ssl_, result);
  if (error == SSL_ERROR_WANT_READ) return Step::kWantsRead;
  if (error == SSL_ERROR_WANT_WRITE) return Step::kWantsWrite;
  return Fail(/*in_handshake=*/true);
}

absl::Status TlsSession::Identify() {
  const bool is_server = SSL_is_server(ssl_) == 1;
  const X509* const certificate = SSL_get0_peer_certificate(ssl_);
  if (certificate == nullptr) {
    return is_server ? absl::OkStatus() : absl::UnauthenticatedError("the server showed no certificate");
  }
  if (is_unverified_) return absl::OkStatus();
  const std::string subject = SubjectOf(certificate);
  if (const std::optional<std::string> name = mapper_->Map(subject)) {
    principal_ = absl::StrCat("User:", *name);
  } else if (is_server && !admits_unknown_) {
    return absl::UnauthenticatedError(
        absl::StrCat("no rule of ssl.principal.mapping.rules matches the subject '", ShownSubject(subject), "'"));
  }
  return absl::OkStatus();
}

// The error is that of a broken connection, because the peer may have a new certificate for the next one.
void TlsSession::CheckStillTrusted() {
  const uint64_t version = trust_ == nullptr ? 0 : trust_->version();
  if (std::exchange(trust_version_, version) == version || !failure_.ok()) return;
  const X509* const certificate = SSL_get0_peer_certificate(ssl_);
  if (certificate == nullptr || is_unverified_ || trust_->Covers(ssl_)) return;
  failure_ = absl::UnavailableError(absl::StrCat("TLS: the authority of the certificate '",
                                                 ShownSubject(SubjectOf(certificate)), "' is no longer trusted"));
}

absl::Status TlsSession::Fail(bool in_handshake) {
  const bool is_server = SSL_is_server(ssl_) == 1;
  const auto error = ERR_peek_error();
  if (!certificate_problem_.empty()) {
    failure_ = absl::UnauthenticatedError(certificate_problem_);
  } else if (in_handshake && handshake_bytes_ > kHandshakeBytesMax) {
    failure_ = absl::UnauthenticatedError(absl::StrCat("the handshake is longer than ", kHandshakeBytesMax, " bytes"));
  } else if (socket_error_ != 0 || error == 0) {
    failure_ = absl::UnavailableError(
        absl::StrCat(socket_error_ > 0 ? std::strerror(socket_error_) : "the other side closed the connection",
                     is_server || handshake_bytes_ > 0 ? "" : "; its port may not be a TLS port"));
  } else {
    const int reason = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0;
    // An alert from the peer normally means that the peer refuses this side. The alert bad_record_mac is an exception:
    // it reports a TLS record that was damaged in transit. The credentials may be fine then, and a new connection may
    // work.
    const bool is_refusal =
        in_handshake || (reason > SSL_AD_REASON_OFFSET && reason != SSL_R_SSLV3_ALERT_BAD_RECORD_MAC);
    failure_ = absl::Status(is_refusal ? absl::StatusCode::kUnauthenticated : absl::StatusCode::kUnavailable,
                            absl::StrCat(in_handshake ? "" : "TLS: ", DescribeReason(reason, is_server)));
  }
  ERR_clear_error();
  return failure_;
}

// ---- Reading -------------------------------------------------------------------------------------------------

absl::StatusOr<TlsSession::Received> TlsSession::Read(int socket, absl::Span<char> first, absl::Span<char> second) {
  if (ended_) return Received{0, true};
  const size_t room = first.size() + second.size();
  if (!QUORATE_INVARIANT(room >= kReadRoomMin, "room=", room))
    return absl::InternalError("the read buffer is too small for a TLS record");
  char* const buffer = ReadAheadBuffer();
  if (buffer == nullptr) return absl::ResourceExhaustedError("there is no memory for reading");
  // OpenSSL may still have a partial TLS record from the last read. That record's plaintext must fit into the caller's
  // buffers too, so reserve kRecordBytes of `room` for it.
  const ssize_t n = ::recv(socket, buffer, std::min(kReadAheadBytes, room - kRecordBytes), MSG_DONTWAIT);
  if (n < 0 && IsTemporary(errno)) return Received{};
  if (n < 0) return absl::UnavailableError(absl::StrCat("read: ", std::strerror(errno)));
  // Treat EOF as a normal end: many clients close without close_notify, and the protocols on top of TLS detect a
  // truncated message themselves.
  if (n == 0) return Received{0, true};

  const MutexLock lock(mutex_);
  input_ = absl::string_view(buffer, static_cast<size_t>(n));
  const absl::StatusOr<size_t> bytes = Decrypt(first, second);
  input_ = {};
  if (!bytes.ok()) return bytes.status();
  // If data arrived together with close_notify, this call returns the data, and the next Read reports the end. But the
  // caller reads again only when the socket is readable, and the peer may send nothing more. Shutting down the socket's
  // input makes the socket readable.
  if (ended_ && *bytes > 0) ::shutdown(socket, SHUT_RD);
  return Received{*bytes, ended_ && *bytes == 0};
}

absl::StatusOr<size_t> TlsSession::Decrypt(absl::Span<char> first, absl::Span<char> second) {
  CheckStillTrusted();
  if (!failure_.ok()) return failure_;
  ERR_clear_error();
  size_t total = 0;
  while (!input_.empty() || SSL_pending(ssl_) > 0) {
    if (first.empty()) std::swap(first, second);
    if (!QUORATE_INVARIANT(!first.empty(), "total=", total))
      return absl::InternalError("the decrypted TLS records didn't fit into the read buffer");
    size_t count = 0;
    if (SSL_read_ex(ssl_, first.data(), first.size(), &count) == 1) {
      first.remove_prefix(count);
      total += count;
      continue;
    }
    const int error = SSL_get_error(ssl_, 0);
    if (error == SSL_ERROR_WANT_READ) continue;
    if (error != SSL_ERROR_ZERO_RETURN) return Fail(/*in_handshake=*/false);
    ended_ = true;
    break;
  }
  return total;
}

// ---- Writing -------------------------------------------------------------------------------------------------

absl::StatusOr<absl::string_view> TlsSession::Encrypt(absl::Span<const absl::string_view> parts) {
  std::string& records = RecordsOfThread();
  const MutexLock lock(mutex_);
  CheckStillTrusted();
  if (!failure_.ok()) return failure_;
  ERR_clear_error();
  records.assign(control_);
  control_.clear();
  output_ = &records;
  std::array<char, kRecordBytes> joined;  // a record that spans several parts
  size_t filled = 0;
  bool ok = true;
  for (size_t i = 0; ok && i < parts.size(); ++i) {
    const bool is_last = i + 1 == parts.size();
    absl::string_view part = parts[i];
    while (ok && !part.empty()) {
      size_t size = is_last ? part.size() : part.size() - part.size() % kRecordBytes;
      if (filled == 0 && size > 0) {
        ok = WriteRecords(part.substr(0, size));
      } else {
        size = std::min(part.size(), joined.size() - filled);
        std::memcpy(joined.data() + filled, part.data(), size);
        filled += size;
        if (filled == joined.size()) ok = WriteRecords({joined.data(), std::exchange(filled, 0)});
      }
      part.remove_prefix(size);
    }
  }
  if (ok && filled > 0) ok = WriteRecords({joined.data(), filled});
  output_ = nullptr;
  if (!ok) return Fail(/*in_handshake=*/false);
  return absl::string_view(records);
}

bool TlsSession::WriteRecords(absl::string_view plain) {
  size_t written = 0;
  return SSL_write_ex(ssl_, plain.data(), plain.size(), &written) == 1 && written == plain.size();
}

void TlsSession::SendCloseNotify(int socket) {
  const MutexLock lock(mutex_);
  const ClearsOpenSslErrors clears;
  // After a failure, control_ already holds OpenSSL's alert, which is sent instead of close_notify.
  if (failure_.ok()) SSL_shutdown(ssl_);
  if (!control_.empty()) ::send(socket, control_.data(), control_.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
  control_.clear();
}

}  // namespace quorate::net
