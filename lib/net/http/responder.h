// File: net/http/responder.h
//
// Turns the bytes of one HTTP request into the bytes of its response. Nothing here touches a socket: the Listener does
// all I/O, and therefore enforces all time and size limits.
//
// Thread-safe.
#ifndef QUORATE_NET_HTTP_RESPONDER_H_
#define QUORATE_NET_HTTP_RESPONDER_H_

#include <functional>
#include <map>
#include <string>

#include "absl/strings/string_view.h"

namespace quorate::http {

struct Request {
  std::string path = {};
  std::map<std::string, std::string> query = {};
  std::string client = {};  // its address, as in "127.0.0.1:54321"
};

struct Response {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body = {};
};

using Handler = std::function<Response(const Request&)>;

// `head` has the request line and the headers. `handler` gets GET and HEAD requests, and other methods are refused.
// Every response tells the client that the connection will close.
std::string ResponseTo(absl::string_view head, const Handler& handler, const std::string& client = {});

}  // namespace quorate::http

#endif  // QUORATE_NET_HTTP_RESPONDER_H_
