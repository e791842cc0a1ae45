#include "net/http/responder.h"

#include <zlib.h>

#include <cstdint>
#include <exception>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/percent_encoding.h"
#include "net/beast.h"

namespace quorate::http {
namespace {

namespace beast = boost::beast::http;

constexpr absl::string_view kFixedHeaders =
    "Allow: GET, HEAD\r\n"
    "Cache-Control: no-store\r\n"
    "Connection: close\r\n"
    "Content-Security-Policy: default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; "
    "connect-src 'self'; img-src data:\r\n"
    "X-Content-Type-Options: nosniff\r\n";

absl::string_view ViewOf(boost::beast::string_view text) { return {text.data(), text.size()}; }

Request RequestFor(absl::string_view target, const std::string& client) {
  using Halves = std::pair<std::string, std::string>;
  Halves parts = absl::StrSplit(target.substr(0, target.find('#')), absl::MaxSplits('?', 1));
  Request request{.path = PercentDecoded(parts.first), .client = client};
  absl::StrReplaceAll({{"+", " "}}, &parts.second);
  for (const absl::string_view parameter : absl::StrSplit(parts.second, '&', absl::SkipEmpty())) {
    const Halves pair = absl::StrSplit(parameter, absl::MaxSplits('=', 1));
    request.query.emplace(PercentDecoded(pair.first), PercentDecoded(pair.second));
  }
  return request;
}

// Returns false, and leaves `text` unchanged, if zlib has no memory.
bool Gzip(std::string* text) {
  constexpr int kGzipWindowBits = MAX_WBITS + 16;
  constexpr int kMemoryLevel = 8;
  constexpr size_t kGzipFrameBytes = 18;
  std::string packed(compressBound(text->size()) + kGzipFrameBytes, '\0');
  z_stream stream{};
  if (deflateInit2(&stream, Z_DEFAULT_COMPRESSION, Z_DEFLATED, kGzipWindowBits, kMemoryLevel, Z_DEFAULT_STRATEGY) !=
      Z_OK) {
    return false;
  }
  stream.next_in = reinterpret_cast<Bytef*>(text->data());
  stream.avail_in = static_cast<uInt>(text->size());
  stream.next_out = reinterpret_cast<Bytef*>(packed.data());
  stream.avail_out = static_cast<uInt>(packed.size());
  const bool is_whole = deflate(&stream, Z_FINISH) == Z_STREAM_END;
  packed.resize(stream.total_out);
  deflateEnd(&stream);
  if (is_whole) *text = std::move(packed);
  return is_whole;
}

std::string BytesOf(const Response& response, bool is_gzipped = false, bool has_body = true) {
  return absl::StrCat(
      "HTTP/1.1 ", response.status, " ", ViewOf(beast::obsolete_reason(beast::int_to_status(response.status))), "\r\n",
      kFixedHeaders, is_gzipped ? "Content-Encoding: gzip\r\n" : "", "Content-Type: ", response.content_type,
      "\r\nContent-Length: ", response.body.size(), "\r\n\r\n", has_body ? absl::string_view(response.body) : "");
}

}  // namespace

std::string ResponseTo(absl::string_view head, const Handler& handler, const std::string& client) try {
  // The listener has bounded the head, and the parser stops before a body.
  beast::request_parser<beast::empty_body> parser;
  parser.header_limit(UINT32_MAX);
  parser.body_limit(UINT64_MAX);
  // A request that is typed into netcat has bare line feeds.
  const std::string lines = absl::StrReplaceAll(head, {{"\r\n", "\r\n"}, {"\n", "\r\n"}});
  boost::beast::error_code error;
  parser.put(boost::asio::buffer(lines), error);
  if (error || !parser.is_header_done()) return BytesOf({.status = 400, .body = "This isn't an HTTP request.\n"});

  const auto& request = parser.get();
  const bool is_get = request.method() == beast::verb::get;
  if (!is_get && request.method() != beast::verb::head) {
    return BytesOf({.status = 405, .body = "This listener is read-only.\n"});
  }
  Response response = handler(RequestFor(ViewOf(request.target()), client));
  // Byte ranges and slower encodings aren't offered, because a client could multiply a response's cost with them.
  const bool is_gzipped =
      absl::StrContains(ViewOf(request[beast::field::accept_encoding]), "gzip") && Gzip(&response.body);
  return BytesOf(response, is_gzipped, is_get);
} catch (const std::exception&) {
  return BytesOf({.status = 500});  // a large response may find no memory
}

}  // namespace quorate::http
