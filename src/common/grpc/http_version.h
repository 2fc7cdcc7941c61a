// Tells gRPC clients from HTTP/1 clients by the first bytes that they send, so that one address can
// serve both.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace holdfast::net {

enum class HttpVersion : std::uint8_t { kHttp1, kHttp2 };

// With this many bytes, DetectHttpVersion always decides.
inline constexpr std::size_t kDetectionBytesMax = std::size_t{32} << 10U;

// Returns nothing if more bytes are needed.
//
// Over TLS, a client speaks HTTP/2 if it offers "h2" with ALPN, even if it offers HTTP/1.1 too,
// because proxies and some gRPC libraries offer both. If it then sends a plain HTTP request, it is
// told to come back with HTTP/1.1 (http2_control.h). Bytes that fit neither protocol count as
// HTTP/2, whose server then rejects them.
std::optional<HttpVersion> DetectHttpVersion(std::string_view first);

}  // namespace holdfast::net
