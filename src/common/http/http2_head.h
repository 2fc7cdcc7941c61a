// Builds an HttpRequest from the header fields of an HTTP/2 stream, and validates them by RFC 9113.
// nghttp2 could validate them, but it refuses the path of a Unix socket as :authority, which some
// gRPC clients send.
#pragma once

#include <cstddef>
#include <string_view>

#include "common/http/http_request.h"

namespace holdfast::http {

class Http2Head {
 public:
  // gRPC has always had this much room for its metadata, whatever the limit for HTTP is.
  static constexpr std::size_t kKeptBytesMin = std::size_t{8} << 10U;

  // Fields beyond `max_bytes` are only counted.
  Http2Head(HttpRequest& request, std::size_t max_bytes);

  // The request gets the fields that HTTP/1.1 would have: one Host, and one Cookie.
  void Add(std::string_view name, std::string_view value);

  // The following methods need all fields.
  bool IsMalformed() const;
  // Returns whether Content-Length, if there is one, agrees with the request's body.
  bool MatchesBody() const;
  // Returns whether Content-Length announces a body of more than `max_bytes`.
  bool AnnouncesMoreThan(std::size_t max_bytes) const;
  bool is_truncated() const { return bytes_ > max_bytes_; }
  // The size of the fields that were kept, as HTTP/2 counts it.
  std::size_t kept_bytes() const { return is_truncated() ? max_bytes_ : bytes_; }

 private:
  bool AddPseudoField(std::string_view name, std::string_view value);
  bool AddRegularField(std::string_view name, std::string_view value);

  HttpRequest& request_;
  const std::size_t max_bytes_;
  std::size_t bytes_ = 0;
  bool has_scheme_ = false;
  bool has_regular_field_ = false;
  bool has_bad_field_ = false;
};

}  // namespace holdfast::http
