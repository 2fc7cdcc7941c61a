// An HTTP request as plain data, and the incremental parser that produces it. Neither does I/O.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::http {

// Returns the part of a request target that precedes the query.
inline std::string_view PathOf(std::string_view target) {
  return target.substr(0, target.find('?'));
}

// Returns whether a Content-Type is application/json, ignoring case and parameters.
bool IsJson(std::string_view content_type);

// Returns the query of a request target as a JSON object of strings. Fails with kInvalidArgument
// for a bad escape, a repeated parameter, or bytes that are not UTF-8.
Result<std::string> QueryToJson(std::string_view target);

Error HeadTooLargeError(std::size_t max_bytes);
Error BodyTooLargeError(std::size_t max_bytes);
// This is for a request whose credentials have become valid after its body was refused.
Error BodyRefusedError();

struct HttpRequest {
  std::string method;
  // The path and the query, still percent-encoded.
  std::string target;
  // The header fields in the order of arrival, with their names in lower case.
  std::vector<std::pair<std::string, std::string>> fields;
  // The chunked transfer coding is removed. A content coding such as gzip is not.
  std::string body;
  bool keep_alive = true;
  // The IP address of the connection's other end, without a port. It is empty for a Unix socket.
  std::string peer_address = {};
  // The server has not read the body, because the head has no valid credentials. The handler must
  // refuse the request, unless it needs neither.
  bool is_body_refused = false;

  // Returns the value of the first field with this lower-case name, or an empty string.
  std::string_view Field(std::string_view name) const;
  std::string_view path() const { return PathOf(target); }
  // Returns the memory that the request has allocated.
  std::size_t MemoryBytes() const;
};

// Parses the requests of one connection from bytes that arrive in pieces of any size.
class RequestReader {
 public:
  // The default limits in bytes. The head is the request line with the header fields.
  static constexpr std::size_t kHeadMax = std::size_t{16} << 10U;
  static constexpr std::size_t kBodyMax = std::size_t{16} << 20U;

  // The states from kDone on are final: Read must not be called in them.
  enum class State {
    kEmpty,  // No byte of a request has arrived.
    kInHead,
    kInBody,
    kDone,
    kMalformed,
    kHeadTooLarge,
    kBodyTooLarge,
  };

  explicit RequestReader(std::size_t max_head_bytes = kHeadMax,
                         std::size_t max_body_bytes = kBodyMax);
  ~RequestReader();

  // Returns how many bytes were consumed. The caller must pass the others again, followed by new
  // ones. In the state kDone they belong to the next request.
  std::size_t Read(std::string_view bytes);
  State state() const;

  // Returns true, once per request, if the client waits for "100 Continue" to send the body.
  bool TakeExpectContinue();

  // Returns what has been read of the request. From the state kInBody on, its head is complete.
  const HttpRequest& partial() const;

  // Returns the request and starts on the next one. The state must be kDone, or kInBody to give up
  // on the body and the connection. The next request is read into the memory of `spare`, so a
  // caller that passes its previous one saves allocations.
  HttpRequest Take(HttpRequest&& spare = {});

  // Tells the client why its request cannot be read. The state must be one after kDone.
  Error ParseError() const;
  // Returns the target of the request that is being read, once its first line has arrived.
  std::string_view target() const;

 private:
  class Parser;
  const std::size_t max_head_bytes_;
  const std::size_t max_body_bytes_;
  std::unique_ptr<Parser> parser_;
};

}  // namespace holdfast::http
