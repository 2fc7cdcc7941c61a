// An HTTP response as plain data, and its serialization.
#pragma once

#include <string>
#include <string_view>

#include "common/base/time.h"

namespace holdfast::http {

struct HttpResponse {
  int status = 200;
  // Header lines, each ending in CRLF. The server adds Content-Length, Date and Connection.
  std::string fields = {};
  std::string body = {};
  // Whether an HTTP/1 connection is closed after this response.
  bool close = false;
  // If this is set, it is sent with fields that forbid caching and content sniffing. A response
  // that must not have those puts its Content-Type into `fields` instead.
  std::string content_type = {};

  // Appends a header line. Neither argument may contain a line break.
  void AddField(std::string_view name, std::string_view value);
  // Returns the value of the first line in `fields` with exactly this name, or an empty string.
  std::string_view Field(std::string_view name) const;
};

// These return a response with the status 200.
HttpResponse JsonResponse(std::string json);
HttpResponse TextResponse(std::string text);

// How the client finds the end of the body.
enum class Framing {
  kContentLength,
  kUntilClose,  // For a stream, which lasts as long as the connection.
};

// Returns the status line and the header fields, including the empty line that ends them.
std::string SerializeHead(const HttpResponse& response, std::string_view date,
                          Framing framing = Framing::kContentLength);

// Returns the standard phrase of a status, such as "Not Found".
std::string_view ReasonPhrase(int status);

// Formats a time for the Date field.
std::string HttpDate(WallTime time);

}  // namespace holdfast::http
