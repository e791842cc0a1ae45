// Tests TLS over loopback, with a Dial as the client and an AcceptLoop as the server. The tests cover handshakes, error
// messages, frame transfer and certificate reloads.
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <filesystem>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "net/accept_loop.h"
#include "net/altered_certificates.h"
#include "net/bytes.h"
#include "net/certificates.h"
#include "net/dial.h"
#include "net/frame_stream.h"
#include "net/member_check.h"
#include "net/output_queue.h"
#include "net/sniffer.h"
#include "net/tls_context.h"
#include "net/tls_session.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate::net {
namespace {

using matchers::Contains;
using quorate::testing::TestAuthority;
using quorate::testing::WaitUntil;

constexpr absl::Duration kTlsWait = absl::Seconds(60);

// The listener's protocol detection classifies this frame as a Kafka request.
std::string FirstRequest() { return Framed(std::string(8, '\0')); }

class TlsLog final : public LogSink {
 public:
  [[nodiscard]] bool Enabled(LogLevel /*level*/) const override { return true; }
  void Write(LogLevel /*level*/, absl::string_view /*component*/, absl::string_view line) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    absl::StrAppend(&text_, line, "\n");
  }
  std::string text() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return text_;
  }
  bool Gets(const std::string& part) {
    return WaitUntil([&] { return absl::StrContains(text(), part); }, kTlsWait);
  }

 private:
  std::mutex mutex_;
  std::string text_;
};

// One end of a stream. If `echoes` is set, this end responds to the first frame with the peer's principal. It then
// echoes every later frame.
class TlsEnd final : public FrameReceiver {
 public:
  static std::shared_ptr<TlsEnd> Start(IoThread* thread, Connection connection, bool echoes) {
    auto end = std::make_shared<TlsEnd>();
    end->principal = connection.principal;
    end->echoes_ = echoes;
    end->stream = FrameStream::Make(thread, std::move(connection), {.waits_for_output = echoes});
    end->stream->Start(end);
    return end;
  }
  bool OnFrame(Frame frame, BudgetShare /*share*/) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (echoes_) stream->Send({InMemory(Framed(frames_.empty() ? principal : std::string(frame.bytes)))});
    frames_.emplace_back(echoes_ ? "" : frame.bytes);
    return true;
  }
  void OnClosed(absl::Status why) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    closed_ = std::move(why);
  }
  // Waits for the frame with this index and returns it. If the stream closes first, returns the reason.
  std::string Await(size_t index) {
    std::string result = "timed out waiting for a frame";
    WaitUntil(
        [&] {
          const std::lock_guard<std::mutex> lock(mutex_);
          if (closed_.has_value()) result = closed_->ToString();
          if (index < frames_.size()) result = frames_[index];
          return index < frames_.size() || closed_.has_value();
        },
        kTlsWait);
    return result;
  }

  std::string principal;
  std::shared_ptr<FrameStream> stream;

 private:
  bool echoes_ = false;
  std::mutex mutex_;
  std::vector<std::string> frames_;
  std::optional<absl::Status> closed_;
};

class TlsPort {
 public:
  explicit TlsPort(const std::optional<TlsOptions>& tls, absl::Duration handshake_timeout = kTlsWait)
      : context(TlsContext::Of(tls, log)) {
    AcceptLoopOptions options;
    options.bind = {"", "127.0.0.1", 0};
    options.connections_max = options.connections_per_address_max = 100;
    options.handshake_timeout = handshake_timeout;
    options.tls = context;
    options.kafka = std::make_shared<Handler>(this);
    options.log_sink = log;
    absl::StatusOr<std::unique_ptr<AcceptLoop>> made = AcceptLoop::Create(std::move(options));
    REQUIRE(made.status() == absl::OkStatus());
    loop = *std::move(made);
    REQUIRE(loop->Start().ok());
  }
  ~TlsPort() {
    loop->Stop();
    for (const auto& end : ends_) end->stream->Close(absl::OkStatus());
  }
  TlsPort(const TlsPort&) = delete;
  TlsPort& operator=(const TlsPort&) = delete;

  // Connects to 127.0.0.1, and checks that the server's certificate is valid for `name`.
  Dialled DialAs(const std::optional<TlsOptions>& tls, const std::string& name = "") {
    const auto dialled = std::make_shared<std::promise<Dialled>>();
    std::future<Dialled> result = dialled->get_future();
    Dial::Start(threads_->Next(), {"", "127.0.0.1", loop->port()},
                {.timeout = kTlsWait, .tls = TlsContext::Of(tls), .server_name = name},
                [dialled](Dialled outcome) { dialled->set_value(std::move(outcome)); });
    return result.get();
  }
  std::shared_ptr<TlsEnd> Open(Connection connection) {
    std::shared_ptr<TlsEnd> end = Keep(std::move(connection), /*echoes=*/false);
    end->stream->Send({InMemory(FirstRequest())});
    return end;
  }
  // Connects as a client, and returns the principal that the server saw, or the client's error.
  std::string Visit(const std::optional<TlsOptions>& tls, const std::string& name = "") {
    Dialled dialled = DialAs(tls, name);
    CHECK_FALSE(dialled.refused);
    return dialled.status.ok() ? Open(std::move(dialled.connection))->Await(0) : dialled.status.ToString();
  }

  const std::shared_ptr<TlsLog> log = std::make_shared<TlsLog>();
  const std::shared_ptr<TlsContext> context;
  std::unique_ptr<AcceptLoop> loop;

 private:
  struct Handler final : ConnectionHandler {
    explicit Handler(TlsPort* owner) : port(owner) {}
    void OnConnection(AcceptedConnection connection) override { port->Keep(std::move(connection), /*echoes=*/true); }
    std::optional<absl::Duration> AdmitSilent(const std::string& /*address*/) override { return absl::Hours(1); }
    TlsPort* port;
  };

  std::shared_ptr<TlsEnd> Keep(Connection connection, bool echoes) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return ends_.emplace_back(TlsEnd::Start(threads_->Next(), std::move(connection), echoes));
  }

  std::mutex mutex_;
  std::vector<std::shared_ptr<TlsEnd>> ends_;
  const std::unique_ptr<IoThreads> threads_ = *IoThreads::Start(2);
};

// Sends bytes without TLS, and returns everything that the server sends until it closes the connection.
std::string ExchangePlain(TlsPort& port, absl::string_view bytes) {
  const int fd = port.DialAs(std::nullopt).connection.fd;
  std::string response;
  for (bool open = true; open;) {
    pollfd wait{fd, static_cast<int16_t>(bytes.empty() ? POLLIN : POLLIN | POLLOUT), 0};
    REQUIRE(::poll(&wait, 1, static_cast<int>(absl::ToInt64Milliseconds(kTlsWait))) == 1);
    const ssize_t sent = bytes.empty() ? 0 : ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    bytes.remove_prefix(sent > 0 ? static_cast<size_t>(sent) : 0);
    char buffer[256];
    const ssize_t n = ::read(fd, buffer, sizeof(buffer));
    if (n > 0) response.append(buffer, static_cast<size_t>(n));
    open = n > 0 || (n < 0 && errno == EAGAIN);
  }
  ::close(fd);
  return response;
}

TEST_CASE("A client's certificate determines its principal, and both sides learn the reason for a refusal", "[net]") {
  const std::string version = GENERATE("TLSv1.2", "TLSv1.3");
  INFO(version);
  const TestAuthority authority;
  TlsOptions options = authority.Server(TlsClientAuth::kRequired);
  options.protocols = {version, "TLSv1.1"};
  options.principal_mapping_rules = "RULE:^CN=(.*),O=Staff$/$1/L";
  TlsPort port(options);
  CHECK(port.Visit(authority.Client("CN=Alice,O=Staff")) == "User:alice");

  CHECK_THAT(port.Visit(authority.Client()), Contains("certificate"));
  CHECK(port.log->Gets("the client showed no certificate"));
  TlsOptions foreign = TestAuthority().Client("CN=Alice,O=Staff");
  foreign.trust_pem = options.trust_pem;
  CHECK_THAT(port.Visit(foreign), Contains("this client's certificate"));
  CHECK(port.log->Gets("'CN=Alice,O=Staff' isn't signed by a trusted authority"));
  const TlsCertificate expired = authority.Issue({"CN=Alice,O=Staff", {}, -absl::Hours(1)});
  CHECK_THAT(port.Visit(TlsOptionsOf(expired, authority.own())), Contains("has expired"));
  CHECK(port.log->Gets("is refused: certificate has expired"));
  CHECK_THAT(port.Visit(authority.Client("CN=Eve\n\",O=Guests")), !Contains("User:"));
  CHECK(port.log->Gets(R"(no rule of ssl.principal.mapping.rules matches the subject 'CN=Eve\\n\\\",O=Guests')"));
  CHECK(port.loop->counters().handed_over == 1);
}

TEST_CASE("A client's certificate is verified if client authentication is optional, and ignored if it is off",
          "[net]") {
  const TestAuthority authority;
  TlsPort requested(authority.Server(TlsClientAuth::kRequested));
  CHECK(requested.Visit(authority.Client()) == "User:ANONYMOUS");
  CHECK(requested.Visit(authority.Client("alice")) == "User:CN=alice");
  TlsOptions foreign = TestAuthority("another").Client("alice");
  foreign.trust_pem = authority.own().certificate_pem;
  CHECK_THAT(requested.Visit(foreign), Contains("doesn't trust the authority"));
  CHECK(TlsPort(authority.Server()).Visit(authority.Client("alice")) == "User:ANONYMOUS");
}

TEST_CASE("A client checks the server's issuer and host name, and needs a common protocol", "[net]") {
  const TestAuthority authority;
  TlsOptions options = TlsOptionsOf(authority.Issue({"broker", {"*.kafka.example"}}), authority.own());
  options.cipher_suites = {"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"};
  TlsPort port(options);
  TlsOptions client = authority.Client();
  CHECK(port.Visit(client, "one.kafka.example.") == "User:ANONYMOUS");
  for (const std::string name : {"127.0.0.1", "broker", "kafka.example", "a.b.kafka.example"}) {
    const Dialled dialled = port.DialAs(client, name);
    CHECK(dialled.tls_failed);
    CHECK_THAT(dialled.status.ToString(), Contains("doesn't name the host that was dialled"));
  }
  client.verify_host_name = false;
  CHECK(port.Visit(client) == "User:ANONYMOUS");
  client.cipher_suites = {"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"};
  CHECK_THAT(port.Visit(client), Contains("no cipher suite is common"));
  CHECK(port.log->Gets("ssl.cipher.suites"));
  client.cipher_suites = {"TLS_AES_128_GCM_SHA256"};
  CHECK_THAT(port.Visit(client), Contains("no TLS version in common"));

  TlsOptions distrustful = TestAuthority("another").Client();
  distrustful.verify_host_name = false;
  CHECK_THAT(port.Visit(distrustful), Contains("'CN=broker' isn't signed by a trusted authority"));
  CHECK_THAT(port.Visit(TlsOptions{.trust_store_file = "/no/such/file"}), Contains("can't be read"));
}

TEST_CASE("IssueCertificate says why a certificate authority is unusable", "[net]") {
  const auto refusal = [](const TlsCertificate& authority) {
    return std::string(IssueCertificate(authority, {"broker", {"127.0.0.1"}}).status().message());
  };
  TlsCertificate mixed = MakeCertificateAuthority({.subject = "one"}).value();
  mixed.key_pem = MakeCertificateAuthority({.subject = "another"}).value().key_pem;
  CHECK_THAT(refusal(mixed), Contains("the certificate authority is invalid: ") && Contains("key"));
  CHECK_THAT(refusal({}), Contains("has no private key"));
}

TEST_CASE("The error for a refused certificate chain names the server's own certificate", "[net]") {
  const TlsCertificate expired = MakeCertificateAuthority({.subject = "old", .lifetime = -absl::Hours(1)}).value();
  TlsOptions options = TlsOptionsOf(IssueCertificate(expired, {"broker", {"127.0.0.1"}}).value(), expired);
  options.certificate_pem += expired.certificate_pem;
  TlsPort port(options);
  CHECK_THAT(port.Visit(TestAuthority().Client()), Contains("'CN=broker' isn't signed by a trusted authority"));
  CHECK_THAT(port.Visit(TlsOptionsOf({}, expired)),
             Contains("'CN=broker' is refused because of its authority 'CN=old': certificate has expired"));
}

TEST_CASE("The server closes a connection for a wrong protocol, an oversized handshake or a stalled handshake",
          "[net]") {
  const TestAuthority authority;
  TlsPort plain(std::nullopt);
  CHECK_THAT(plain.Visit(authority.Client()), Contains("isn't a TLS port"));
  CHECK(plain.log->Gets("reason=tls_on_plain_port"));

  TlsPort port(authority.Server());
  CHECK(ExchangePlain(port, FirstRequest()).empty());
  CHECK(port.log->Gets("reason=plain_on_tls_port"));
  CHECK(absl::StartsWith(ExchangePlain(port, absl::StrCat(kTcpPreamble, "P")), "\x15\x03"));
  // A ClientHello that announces 120,000 bytes, in records of 16 KiB.
  std::string hello = std::string("\x16\x03\x01\x00\x04\x01\x01\xd4\xc0", 9);
  for (int i = 0; i < 7; ++i) hello += std::string("\x16\x03\x01\x40\x00", 5) + std::string(16 << 10, 'x');
  ExchangePlain(port, hello);
  CHECK(port.log->Gets("the handshake is longer than"));
  CHECK(port.loop->counters().handed_over == 0);

  TlsPort impatient(authority.Server(), absl::Milliseconds(10));
  CHECK(ExchangePlain(impatient, "\x16\x03\x01").empty());
  CHECK(impatient.loop->counters().handshake_timeouts == 1);
}

#ifdef __linux__
TEST_CASE("The server begins no handshake for a client that has left", "[net]") {
  const TestAuthority authority;
  TlsPort port(authority.Server());
  const int fd = port.DialAs(std::nullopt).connection.fd;
  const std::string hello = "\x16\x03\x01\x01\x01" + std::string(257, 'x');
  // MSG_MORE makes the bytes and their end arrive together.
  CHECK(::send(fd, hello.data(), hello.size(), MSG_MORE) == std::ssize(hello));
  ::close(fd);
  CHECK(port.log->Gets("before its turn"));
}
#endif

TEST_CASE("Frames of all sizes pass both ways, from memory and from files", "[net]") {
  const TestAuthority authority;
  TlsPort port(authority.Server());
  const std::shared_ptr<TlsEnd> client = port.Open(port.DialAs(authority.Client()).connection);
  CHECK(client->principal == "User:CN=server");
  std::string text;
  for (int i = 0; text.size() < (6u << 20); ++i) absl::StrAppend(&text, i, " and some more text to fill the buffers, ");
  const testing::TempDir dir;
  absl::StatusOr<std::unique_ptr<File>> opened = PosixFileSystem()->Open(dir.Write("text", text), OpenMode::kRead);
  REQUIRE(opened.ok());
  const std::shared_ptr<File> file = *std::move(opened);

  const std::vector<size_t> sizes = {0, 1, 16'380, 16'384, 16'385, 49'152, 131'072, 300'001, text.size(), 7};
  for (const size_t size : sizes) {
    const size_t third = size / 3;
    client->stream->Send({InMemory(Framed(text.substr(0, size)).substr(0, 4)), InMemory(text.substr(0, third)),
                          BufferSlice{file, {}, file.get(), third, third},
                          InMemory(text.substr(2 * third, size - 2 * third))});
  }
  for (size_t i = 0; i < sizes.size(); ++i) {
    const bool is_same = client->Await(i + 1) == text.substr(0, sizes[i]);
    CHECK(is_same);
  }
}

TEST_CASE("Encrypted bytes count as unsent until the socket takes them, and a corrupt TLS record ends the stream",
          "[net]") {
  const TestAuthority authority;
  int ends[2];
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
  const auto server = *TlsContext::Of(authority.Server())->NewServerSession(false);
  const auto client = *TlsContext::Of(authority.Client())->NewClientSession("localhost", false);
  for (int i = 0; i < 3; ++i) REQUIRE((client->Handshake(ends[0]).ok() && server->Handshake(ends[1]).ok()));

  const int buffer_bytes = 4096;
  REQUIRE(::setsockopt(ends[1], SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof(buffer_bytes)) == 0);
  OutputQueue output;
  output.Add({InMemory(std::string(100'000, 'x'))});
  REQUIRE_FALSE(output.WriteTo(ends[1], server.get()).value_or(true));
  CHECK(output.bytes() > 80'000);
  CHECK(output.memory_bytes() > 80'000);
  std::string room(TlsSession::kReadRoomMin, '\0');
  size_t received = 0;
  for (int i = 0; i < 1000 && received < 100'000; ++i) {
    received += client->Read(ends[0], absl::MakeSpan(room))->bytes;
    REQUIRE(output.WriteTo(ends[1], server.get()).ok());
  }
  CHECK(received == 100'000);
  CHECK(output.bytes() + output.memory_bytes() == 0);

  // The client must notice the server's close_notify even though the socket stays open.
  output.Add({InMemory("last")});
  REQUIRE(output.WriteTo(ends[1], server.get()).value_or(false));
  server->SendCloseNotify(ends[1]);
  std::string record(*client->Encrypt({"hello"}));
  CHECK(client->Read(ends[0], absl::MakeSpan(room))->bytes == 4);
  pollfd readable{ends[0], POLLIN, 0};
  CHECK(::poll(&readable, 1, 0) == 1);
  CHECK(client->Read(ends[0], absl::MakeSpan(room))->ended);

  record.back() = static_cast<char>(record.back() ^ 1);
  REQUIRE(::write(ends[0], record.data(), record.size()) > 0);
  CHECK(absl::IsUnavailable(server->Read(ends[1], absl::MakeSpan(room)).status()));
  ::close(ends[0]);
  ::close(ends[1]);
}

TEST_CASE("New connections use a replaced key store, and an invalid one leaves the old certificate in use", "[net]") {
  const TestAuthority authority;
  const TestAuthority successor("successor");
  const testing::TempDir dir;
  // Replace the file by a rename, so that no reload sees half a file.
  const auto put = [&](const TlsCertificate& certificate) {
    std::filesystem::rename(dir.Write("next", certificate.key_pem + certificate.certificate_pem), dir / "node.pem");
  };
  const CertificateRequest request{"node", {"127.0.0.1"}};
  put(authority.Issue(request));
  TlsOptions options{.key_store_file = dir / "node.pem", .trust_pem = authority.own().certificate_pem};
  TlsPort port(options);
  const std::shared_ptr<TlsEnd> open = port.Open(port.DialAs(authority.Client()).connection);

  put({authority.Issue(request).certificate_pem, authority.own().key_pem});
  CHECK(port.log->Gets("event=tls_reload_failed"));
  const auto refusal = [&](const CertificateRequest& bad) {
    put(successor.Issue(bad));
    return port.context->Reload(options).ToString();
  };
  CHECK_THAT(refusal({"other", request.hosts}), Contains("ssl.allow.dn.changes"));
  CHECK_THAT(refusal({"node", {"localhost"}}), Contains("ssl.allow.san.changes"));
  CHECK_THAT(refusal({"node", request.hosts, -absl::Hours(1)}), Contains("expired at"));
  CHECK(port.Visit(authority.Client()) == "User:ANONYMOUS");

  put(successor.Issue({"node", {"127.0.0.1", "localhost"}}));
  REQUIRE(port.log->Gets("event=tls_reloaded"));
  CHECK(port.Visit(successor.Client()) == "User:ANONYMOUS");
  CHECK_THAT(port.Visit(authority.Client()), Contains("isn't signed by a trusted authority"));
  open->stream->Send({InMemory(Framed("still there"))});
  CHECK(open->Await(1) == "still there");
}

// This check applies only to a listener that requires client certificates or that connects the cluster's nodes.
TEST_CASE("Removing an authority closes the connections of its certificates, and no others", "[net]") {
  const TestAuthority kept;
  const TestAuthority removed("removed");
  const auto options_of = [&](const TlsCertificate& own, const std::string& trust_pem) {
    TlsOptions options;
    options.key_pem = own.key_pem;
    options.certificate_pem = own.certificate_pem;
    options.trust_pem = trust_pem;
    return options;
  };
  const std::string kept_pem = kept.own().certificate_pem;
  TlsOptions server = options_of(kept.Issue({"node", {"127.0.0.1"}}), kept_pem + removed.own().certificate_pem);
  server.client_auth = TlsClientAuth::kRequested;
  TlsPort port(server);
  const auto alice = port.Open(port.DialAs(options_of(kept.Issue({"alice"}), kept_pem)).connection);
  const auto former = port.Open(port.DialAs(options_of(removed.Issue({"former"}), kept_pem)).connection);
  const auto anonymous = port.Open(port.DialAs(kept.Client()).connection);
  REQUIRE(alice->Await(0) == "User:CN=alice");
  REQUIRE(former->Await(0) == "User:CN=former");
  REQUIRE(anonymous->Await(0) == "User:ANONYMOUS");

  server.trust_pem = kept_pem;
  REQUIRE(port.context->Reload(server) == absl::OkStatus());
  for (const auto& end : {alice, former, anonymous}) end->stream->Send({InMemory(Framed("again"))});
  CHECK(alice->Await(1) == "again");
  CHECK(anonymous->Await(1) == "again");
  CHECK_THAT(former->Await(1), !Contains("again") && !Contains("timed out"));
}

TEST_CASE("A reload is refused if the new trust store would reject the listener's own certificate", "[net]") {
  const TlsClientAuth client_auth = GENERATE(TlsClientAuth::kNone, TlsClientAuth::kRequested, TlsClientAuth::kRequired);
  const TestAuthority authority;
  const TestAuthority successor("successor");
  const auto options_of = [&](const TestAuthority& issuer, const std::string& trust_pem) {
    const TlsCertificate own = issuer.Issue({"node", {"127.0.0.1"}});
    TlsOptions options;
    options.key_pem = own.key_pem;
    options.certificate_pem = own.certificate_pem;
    options.trust_pem = trust_pem;
    options.client_auth = client_auth;
    return options;
  };
  const std::string old_pem = authority.own().certificate_pem;
  const std::string new_pem = successor.own().certificate_pem;
  const std::shared_ptr<TlsContext> context = TlsContext::Create(options_of(authority, old_pem)).value();
  if (client_auth != TlsClientAuth::kRequired) {
    CHECK(context->CheckReload(options_of(successor, old_pem)) == absl::OkStatus());
    context->MarkAsBetweenMembers();
  }
  CHECK_THAT(context->Reload(options_of(successor, old_pem)).ToString(), Contains("refuse its own certificate"));
  CHECK_THAT(context->Reload(options_of(authority, new_pem)).ToString(), Contains("refuse its own certificate"));
  CHECK(context->Reload(options_of(successor, old_pem + new_pem)) == absl::OkStatus());
}

TEST_CASE("A key store that serves as trust store admits only its own certificate", "[net]") {
  const TestAuthority authority;
  const TlsCertificate own = authority.Issue({"node", {"127.0.0.1"}});
  const testing::TempDir dir;
  const std::string store = dir.Write("node.p12", Pkcs12Of(own, authority.own(), ""));
  const TlsOptions options{.key_store_file = store, .trust_store_file = store, .client_auth = TlsClientAuth::kRequired};
  TlsPort port(options);
  CHECK(port.Visit(options) == "User:CN=node");
  CHECK_THAT(port.Visit(authority.Client("laptop")), !Contains("User:"));
}

TEST_CASE("Of several keys, each role and each client gets one that it can use", "[net]") {
  const TestAuthority authority;
  const auto holding = [&](const TlsCertificate& first, const TlsCertificate& second) {
    TlsOptions options =
        TlsOptionsOf({first.certificate_pem + second.certificate_pem, first.key_pem + second.key_pem}, authority.own());
    options.client_auth = TlsClientAuth::kRequired;
    return options;
  };
  const auto visit_itself = [](const TlsOptions& options) { return TlsPort(options).Visit(options); };
  const TlsCertificate valid = authority.Issue({"valid", {"127.0.0.1"}});
  CHECK(visit_itself(holding(authority.Issue({"old", {"127.0.0.1"}, -absl::Hours(1)}), valid)) == "User:CN=valid");
  const TlsCertificate for_server = IssueOnlyFor(authority, "serverAuth");
  const TlsCertificate for_client = IssueOnlyFor(authority, "clientAuth");
  CHECK(visit_itself(holding(for_server, for_client)) == "User:CN=clientAuth");
  CHECK(visit_itself(holding(for_client, for_server)) == "User:CN=clientAuth");

  const TlsCertificate rsa = IssueAltered(authority, "rsa", [](X509* /*certificate*/, KeyPtr* key) {
    key->reset(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", size_t{2048}));
  });
  TlsPort port(holding(valid, rsa));
  CHECK(port.Visit(holding(TestAuthority("another").Issue({"foreign"}), valid)) == "User:CN=valid");
  for (const char* const suite : {"ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-RSA-AES128-GCM-SHA256"}) {
    TlsOptions client = authority.Client("alice");
    client.cipher_suites = {suite};
    CHECK(port.Visit(client) == "User:CN=alice");
  }
}

TEST_CASE("A file that is rewritten in a trust directory is reloaded", "[net]") {
  const TestAuthority authority;
  const TestAuthority successor("successor");
  const testing::TempDir dir;
  dir.Write("ca.pem", authority.own().certificate_pem);
  TlsOptions options = authority.Server(TlsClientAuth::kRequested);
  options.trust_pem = "";
  options.trust_store_file = dir / "";
  TlsPort port(options);
  dir.Write("ca.pem", successor.own().certificate_pem);
  REQUIRE(port.log->Gets("event=tls_reloaded"));
  CHECK(port.Visit(TlsOptionsOf(successor.Issue({"alice"}), authority.own())) == "User:CN=alice");
  CHECK_THAT(port.Visit(authority.Client("alice")), !Contains("User:"));
}

TEST_CASE("A listener keeps its certificate if clients would refuse the new one, but follows its trust store",
          "[net]") {
  const TestAuthority authority;
  const TestAuthority former("former");
  const testing::TempDir dir;
  const TlsCertificate own = authority.Issue({"node", {"127.0.0.1"}});
  const TlsOptions options{
      .key_file = dir.Write("tls.key", own.key_pem),
      .certificate_file = dir.Write("tls.crt", own.certificate_pem),
      .trust_store_file = dir.Write("ca.crt", authority.own().certificate_pem + former.own().certificate_pem),
      .client_auth = TlsClientAuth::kRequested,
      .allow_subject_changes = true,
      .allow_name_changes = true};
  TlsPort port(options);
  const TlsOptions stranger = TlsOptionsOf(former.Issue({"stranger"}), authority.own());
  REQUIRE(port.Visit(stranger) == "User:CN=stranger");
  const TlsCertificate for_client = IssueOnlyFor(authority, "clientAuth");
  dir.Write("tls.key", for_client.key_pem);
  dir.Write("tls.crt", for_client.certificate_pem);
  REQUIRE(port.log->Gets("must allow serverAuth"));
  dir.Write("ca.crt", authority.own().certificate_pem);
  REQUIRE(WaitUntil([&] { return port.Visit(stranger) != "User:CN=stranger"; }, kTlsWait));
  CHECK(port.Visit(authority.Client("alice")) == "User:CN=alice");
}

TEST_CASE("A trust store expires with the authority in use, even if another lasts longer", "[net]") {
  const TlsCertificate brief = MakeCertificateAuthority({.subject = "brief", .lifetime = absl::Hours(1)}).value();
  const auto time_left = [&](const TlsCertificate& issuer) {
    TlsOptions options = TlsOptionsOf(IssueCertificate(issuer, {"node"}).value(), brief);
    options.trust_pem += TestAuthority().own().certificate_pem;
    const TlsContext::Expiry expiry = TlsContext::Create(options).value()->Expiries().at(1);
    CHECK(expiry.is_trust_store);
    return expiry.not_after - absl::Now();
  };
  CHECK(time_left(brief) < absl::Hours(2));
  CHECK(time_left(TestAuthority("unknown").own()) > absl::Hours(2));
}

TEST_CASE("A member's certificate must be valid now, and fit the roles that the member has", "[net]") {
  const TestAuthority authority;
  const auto check = [](const TlsCertificate& own, const TlsCertificate& trusted, TlsClientAuth auth, bool dials) {
    TlsOptions options = TlsOptionsOf(own, trusted);
    options.client_auth = auth;
    return CheckMemberCertificate(options, dials).ToString();
  };
  using enum TlsClientAuth;
  const TlsCertificate& ca = authority.own();
  CHECK(check(authority.Issue({"node"}), ca, kRequired, true) == "OK");
  CHECK(check(authority.Issue({"node"}), TestAuthority("of the peers").own(), kRequired, true) == "OK");
  CHECK_THAT(check(authority.Issue({"node", {}, -absl::Hours(1)}), ca, kNone, false), Contains("expired at"));
  const TlsCertificate old = MakeCertificateAuthority({.subject = "old", .lifetime = -absl::Hours(1)}).value();
  CHECK_THAT(check(IssueCertificate(old, {"node"}).value(), old, kNone, false), Contains("authority that has expired"));
  CHECK_THAT(check(IssueOnlyFor(authority, "clientAuth"), ca, kNone, false), Contains("must allow serverAuth"));
  const TlsCertificate for_server = IssueOnlyFor(authority, "serverAuth");
  CHECK_THAT(check(for_server, ca, kRequested, true), Contains("must also allow clientAuth"));
  CHECK(check(for_server, ca, kNone, true) == "OK");
  CHECK(check(for_server, ca, kRequired, false) == "OK");
}

TEST_CASE("By default only a certificate that a named trust store accepts gives a principal", "[net]") {
  const TestAuthority authority;
  TlsOptions options = authority.Server(TlsOptions().client_auth);
  options.protocols = {GENERATE("TLSv1.2", "TLSv1.3")};
  TlsPort port(options);
  const auto visit_with = [&](const TlsCertificate& own) { return port.Visit(TlsOptionsOf(own, authority.own())); };
  CHECK(port.Visit(authority.Client("alice")) == "User:CN=alice");
  // Members that were never asked for a certificate may have one that is only meant for servers.
  CHECK(visit_with(IssueOnlyFor(authority, "serverAuth")) == "User:CN=serverAuth");
  CHECK(visit_with({}) == "User:ANONYMOUS");
  CHECK(visit_with(TestAuthority("another").Issue({"alice"})) == "User:ANONYMOUS");
  CHECK(visit_with(authority.Issue({"alice", {}, -absl::Hours(1)})) == "User:ANONYMOUS");
  // A client can't act as an authority.
  const TlsCertificate alice = authority.Issue({"alice"});
  TlsCertificate forged = IssueCertificate(alice, {"member"}).value();
  forged.certificate_pem += alice.certificate_pem;
  CHECK(visit_with(forged) == "User:ANONYMOUS");

  const testing::TempDir dir;
  ::setenv("SSL_CERT_FILE", dir.Write("system.pem", authority.own().certificate_pem).c_str(), 1);
  options.trust_pem = "";
  TlsPort with_system_store(options);
  ::unsetenv("SSL_CERT_FILE");
  CHECK(with_system_store.Visit(authority.Client("alice")) == "User:ANONYMOUS");
}

}  // namespace
}  // namespace quorate::net
