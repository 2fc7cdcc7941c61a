#include "tools/bench/http_wire.h"

namespace holdfast::bench {

void AppendPost(std::string& out, std::string_view path, std::string_view host,
                std::string_view token, std::string_view body) {
  out.append("POST ").append(path).append(" HTTP/1.1\r\nHost: ").append(host);
  if (!token.empty()) {
    out.append("\r\nAuthorization: Bearer ").append(token);
  }
  out.append("\r\nContent-Type: application/json\r\nContent-Length: ");
  out.append(std::to_string(body.size())).append("\r\n\r\n").append(body);
}

std::string_view StringAfter(std::string_view json, std::string_view prefix) {
  const std::size_t at = json.find(prefix);
  if (at == std::string_view::npos) {
    return {};
  }
  json.remove_prefix(at + prefix.size());
  return json.substr(0, json.find('"'));
}

}  // namespace holdfast::bench
