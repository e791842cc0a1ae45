// File: http/protocol.h
//
// Turns the bytes of one HTTP request into the bytes of its response, through cpp-httplib. It touches no socket, so the
// listener alone decides how long a client may take and how much it may send.
//
// Thread-safe.
#ifndef QUORATE_HTTP_PROTOCOL_H_
#define QUORATE_HTTP_PROTOCOL_H_

#include <functional>
#include <map>
#include <string>

#include "absl/strings/string_view.h"

namespace quorate::http {

struct Request {
  std::string path = {};
  std::map<std::string, std::string> query = {};
};

struct Response {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body = {};
};

using Handler = std::function<Response(const Request&)>;
// Takes a request's line and headers. Its response closes the connection.
using Responder = std::function<std::string(absl::string_view head)>;

// `handler` gets the requests GET and HEAD, possibly several at once. Other methods are refused.
Responder MakeResponder(Handler handler);

}  // namespace quorate::http

#endif  // QUORATE_HTTP_PROTOCOL_H_
