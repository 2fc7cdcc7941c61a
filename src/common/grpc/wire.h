// The formats with which gRPC is carried over HTTP/2, as PROTOCOL-HTTP2.md of gRPC defines them.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/time.h"
#include "common/http/http2_stream.h"

namespace holdfast::rpc {

// How a call ends.
struct CallStatus {
  // These are the codes that the transport itself uses.
  static constexpr int kOk = 0;
  static constexpr int kDeadlineExceeded = 4;
  static constexpr int kNotFound = 5;
  static constexpr int kResourceExhausted = 8;
  static constexpr int kUnimplemented = 12;
  static constexpr int kInternal = 13;
  static constexpr int kUnavailable = 14;

  int code = kOk;
  std::string message = {};
  std::string details = {};  // A serialized google.rpc.Status, or nothing.
};

// Each message begins with a byte that says whether it is compressed, and four with its size.
inline constexpr std::size_t kMessagePrefixBytes = 5;

// Returns the prefix of an uncompressed message, followed by `size` bytes for the caller to fill.
std::string MakeMessageBuffer(std::size_t size);
// Returns the size in a complete prefix.
std::size_t ReadMessageSize(std::string_view prefix);

// Returns whether the request is a POST to "/package.Service/Method".
bool IsForMethod(const http::HttpRequest& request);
// Returns whether it has gRPC's content type too. gRPC answers even an error with the status 200,
// so both are needed: a proxy that asks about a rate limit passes on the type of its own client.
bool IsCall(const http::HttpRequest& request);
// Returns the 415 for a request that should have been a call.
http::HttpResponse NotACallResponse();

// Parses grpc-timeout. A timeout of more than a year is cut to that.
std::optional<Duration> ParseTimeout(std::string_view text);

void AppendStatus(const CallStatus& status, http::Trailers& trailers);

}  // namespace holdfast::rpc
