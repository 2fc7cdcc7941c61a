#include "common/http/http2_head.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <utility>

#include <absl/strings/numbers.h>
#include <nghttp2/nghttp2.h>

#include "common/base/text.h"

namespace holdfast::http {
namespace {

constexpr std::size_t kFieldOverheadBytes = 32;
constexpr std::array<std::string_view, 5> kHttp1OnlyFields = {
    "connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"};

bool Passes(int (*check)(const std::uint8_t*, std::size_t), std::string_view text) {
  return check(reinterpret_cast<const std::uint8_t*>(text.data()), text.size()) != 0;
}

bool SetOnce(std::string& field, std::string_view value) {
  const bool was_empty = field.empty();
  field = value;
  return was_empty && !value.empty();
}

}  // namespace

Http2Head::Http2Head(HttpRequest& request, std::size_t max_bytes)
    : request_(request), max_bytes_(std::max(max_bytes, kKeptBytesMin)) {
  request_.fields.reserve(8);
}

void Http2Head::Add(std::string_view name, std::string_view value) {
  bytes_ += name.size() + value.size() + kFieldOverheadBytes;
  if (!is_truncated() && !has_bad_field_) {
    has_bad_field_ =
        !Passes(nghttp2_check_header_value, value) ||
        !(name.starts_with(':') ? AddPseudoField(name, value) : AddRegularField(name, Trim(value)));
  }
}

bool Http2Head::AddPseudoField(std::string_view name, std::string_view value) {
  if (has_regular_field_) {
    return false;
  }
  if (name == ":method") {
    return Passes(nghttp2_check_method, value) && SetOnce(request_.method, value);
  }
  if (name == ":path") {
    return Passes(nghttp2_check_path, value) && SetOnce(request_.target, value);
  }
  if (name == ":authority") {
    request_.fields.emplace_back("host", value);
    return request_.fields.size() == 1;
  }
  return name == ":scheme" && !std::exchange(has_scheme_, true);
}

bool Http2Head::AddRegularField(std::string_view name, std::string_view value) {
  has_regular_field_ = true;
  if (name == "cookie" || name == "host") {
    for (auto& [known_name, known_value] : request_.fields) {
      if (known_name == name) {
        known_value += name == "cookie" ? "; " + std::string(value) : "";
        return true;
      }
    }
  }
  request_.fields.emplace_back(name, value);
  return Passes(nghttp2_check_header_name, name) && (name != "te" || Lower(value) == "trailers") &&
         std::ranges::find(kHttp1OnlyFields, name) == kHttp1OnlyFields.end();
}

bool Http2Head::IsMalformed() const {
  const bool is_complete = has_scheme_ && !request_.method.empty() && !request_.target.empty();
  return has_bad_field_ || (!is_complete && !is_truncated());
}

bool Http2Head::AnnouncesMoreThan(std::size_t max_bytes) const {
  const std::string_view text = request_.Field("content-length");
  std::size_t length = 0;
  // Digits that cannot be parsed are a number beyond 64 bits.
  return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos &&
         (!absl::SimpleAtoi({text.data(), text.size()}, &length) || length > max_bytes);
}

bool Http2Head::MatchesBody() const {
  return std::ranges::all_of(request_.fields, [this](const auto& field) {
    std::size_t length = 0;
    return field.first != "content-length" ||
           (absl::SimpleAtoi(field.second, &length) && length == request_.body.size());
  });
}

}  // namespace holdfast::http
