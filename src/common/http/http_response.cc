// Builds and serializes HTTP responses.
#include "common/http/http_response.h"

#include <chrono>
#include <ctime>
#include <utility>

#include <boost/beast/http/status.hpp>
#include <fmt/chrono.h>
#include <fmt/format.h>

#include "common/base/text.h"

namespace holdfast::http {

void HttpResponse::AddField(std::string_view name, std::string_view value) {
  fields.append(name).append(": ").append(value).append("\r\n");
}

std::string_view HttpResponse::Field(std::string_view name) const {
  for (std::string_view rest = fields; !rest.empty();) {
    std::string_view line = CutAt(rest, '\n');
    if (CutAt(line, ':') == name) {
      return Trim(CutAt(line, '\r'));
    }
  }
  return {};
}

HttpResponse JsonResponse(std::string json) {
  return {.body = std::move(json), .content_type = "application/json"};
}

HttpResponse TextResponse(std::string text) {
  return {.body = std::move(text), .content_type = "text/plain; charset=utf-8"};
}

std::string SerializeHead(const HttpResponse& response, std::string_view date, Framing framing) {
  // Every request pays for this, and `append` on a std::string is a call into a shared library.
  fmt::memory_buffer head;
  const auto add = [&head](const auto&... parts) { (head.append(std::string_view(parts)), ...); };
  add("HTTP/1.1 ", fmt::format_int(response.status).c_str(), " ", ReasonPhrase(response.status),
      "\r\n");
  if (!response.content_type.empty()) {
    add("Content-Type: ", response.content_type,
        "\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n");
  }
  add(response.fields);
  // A 304 never has a body, and a length in it would describe the client's copy.
  if (framing == Framing::kContentLength && response.status != 304) {
    add("Content-Length: ", fmt::format_int(response.body.size()).c_str(), "\r\n");
  }
  const bool closes = response.close || framing == Framing::kUntilClose;
  add("Date: ", date, "\r\nConnection: ", closes ? "close" : "keep-alive", "\r\n\r\n");
  return fmt::to_string(head);
}

std::string_view ReasonPhrase(int status) {
  const auto phrase =
      boost::beast::http::obsolete_reason(static_cast<boost::beast::http::status>(status));
  return {phrase.data(), phrase.size()};
}

std::string HttpDate(WallTime time) {
  const auto seconds = std::chrono::floor<std::chrono::seconds>(time.time_since_epoch());
  return fmt::format("{:%a, %d %b %Y %H:%M:%S GMT}",
                     fmt::gmtime(static_cast<std::time_t>(seconds.count())));
}

}  // namespace holdfast::http
