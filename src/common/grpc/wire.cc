#include "common/grpc/wire.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <utility>

#include <absl/strings/escaping.h>
#include <boost/endian/conversion.hpp>
#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/text.h"
#include "common/http/problem.h"

namespace holdfast::rpc {
namespace {

// Most clients accept 8 KiB of trailers. An error that repeats a longer input loses its details and
// the end of its message, so that at least its code arrives.
constexpr std::size_t kStatusBytesMax = 7500;
constexpr std::size_t kShortenedMessageBytes = 1000;

std::string EncodeStatusMessage(std::string_view message) {
  std::string encoded;
  for (const char byte : Trim(message)) {
    if (byte >= ' ' && byte <= '~' && byte != '%') {
      encoded += byte;
    } else {
      encoded += fmt::format("%{:02X}", static_cast<unsigned char>(byte));
    }
  }
  return encoded;
}

}  // namespace

std::string MakeMessageBuffer(std::size_t size) {
  HF_CHECK(size <= UINT32_MAX, "the size of a message fits into its prefix");
  std::string buffer(kMessagePrefixBytes + size, '\0');
  boost::endian::store_big_u32(reinterpret_cast<unsigned char*>(&buffer[1]),
                               static_cast<std::uint32_t>(size));
  return buffer;
}

std::size_t ReadMessageSize(std::string_view prefix) {
  HF_CHECK(prefix.size() >= kMessagePrefixBytes, "the prefix is complete");
  return boost::endian::load_big_u32(reinterpret_cast<const unsigned char*>(&prefix[1]));
}

bool IsForMethod(const http::HttpRequest& request) {
  const std::string_view path = request.target;
  const std::size_t last_slash = path.rfind('/');
  return request.method == "POST" && path.starts_with('/') && path.find('/', 1) == last_slash &&
         path.find('.') < last_slash && path.find('?') == std::string_view::npos;
}

bool IsCall(const http::HttpRequest& request) {
  const std::string_view type = request.Field("content-type");
  return type.substr(0, type.find_first_of("+;")) == "application/grpc" && IsForMethod(request);
}

http::HttpResponse NotACallResponse() {
  return http::ProblemResponse(
      InvalidArgument("content-type", "application/grpc over HTTP/2",
                      "only gRPC is served here, and this is no gRPC call"),
      415);
}

std::optional<Duration> ParseTimeout(std::string_view text) {
  constexpr std::string_view kUnitNames = "HMSmun";
  constexpr std::array kUnits = {Seconds(3600), Seconds(60),    Seconds(1),
                                 Millis(1),     Duration(1000), Duration(1)};
  constexpr Duration kTimeoutMax = std::chrono::years(1);
  const std::size_t unit = text.size() < 2 ? std::string_view::npos : kUnitNames.find(text.back());
  if (unit == std::string_view::npos) {
    return std::nullopt;
  }
  std::uint32_t count = 0;
  const auto [end, error] = std::from_chars(text.data(), &text.back(), count);
  if (end != &text.back() || error != std::errc()) {
    return std::nullopt;
  }
  return std::min<std::int64_t>(count, kTimeoutMax / kUnits[unit]) * kUnits[unit];
}

void AppendStatus(const CallStatus& status, http::Trailers& trailers) {
  trailers.emplace_back("grpc-status", std::to_string(status.code));
  if (status.code == CallStatus::kOk) {
    return;
  }
  std::string message = EncodeStatusMessage(status.message.substr(0, kStatusBytesMax + 1));
  std::string details = absl::Base64Escape(status.details);
  details.erase(details.find_last_not_of('=') + 1);
  if (message.size() + details.size() > kStatusBytesMax) {
    std::size_t end = std::min(status.message.size(), kShortenedMessageBytes);
    while (end > 0 && (status.message[end] & 0xC0) == 0x80) {  // This is inside a character.
      --end;
    }
    message = EncodeStatusMessage(status.message.substr(0, end));
    details.clear();
  }
  trailers.emplace_back("grpc-message", std::move(message));
  if (!details.empty()) {
    trailers.emplace_back("grpc-status-details-bin", std::move(details));
  }
}

}  // namespace holdfast::rpc
