// Parses one HTTP message incrementally, with Boost.Beast. The guard writes the framing again when
// it forwards a message, so that client and upstream always agree on where it ends. It does no I/O.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::guard {

// The start line and the header fields of a request or a response.
struct MessageHead {
  std::string method, target;  // Only a request has these.
  int status = 0;
  std::string reason;
  bool is_http_1_1 = true;
  bool keep_alive = false;
  bool has_body = false;
  std::optional<std::uint64_t> length;
  std::vector<std::pair<std::string, std::string>> fields;

  // Returns the value of a header, or an empty string. Repeated headers are joined by a line feed,
  // which makes a repeated fence malformed.
  std::string Field(std::string_view name) const;
  // Appends the headers to forward: all but the hop-by-hop ones, plus new framing headers. The
  // caller adds the final empty line.
  void AppendFields(bool chunked, std::string& out) const;
};

class MessageParser {
 public:
  enum class Type { kRequest, kResponse, kResponseToHead };
  static std::unique_ptr<MessageParser> Create(Type type);
  virtual ~MessageParser() = default;

  // Consumes bytes from `in`, and pauses at the end of the head. Returns false if the message is
  // malformed or its head is too large.
  virtual bool Parse(std::string& in) = 0;
  // Handles the end of the stream. Returns false if the message is incomplete.
  virtual bool ParseEndOfStream() = 0;
  virtual bool has_head() const = 0;
  virtual bool done() const = 0;

  MessageHead head;
  // This holds the body bytes that were parsed and not yet forwarded.
  std::string body;
};

}  // namespace holdfast::guard
