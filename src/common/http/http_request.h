// An HTTP request as plain data, and what makes it from bytes that come in pieces. No sockets here.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace holdfast::httpd {

struct HttpRequest {
  std::string method;
  std::string target;                                       // path and query as they came
  std::vector<std::pair<std::string, std::string>> fields;  // names in lower case
  std::string body;                                         // without chunks, else as it came
  bool keep_alive = true;

  // The first one with that name, which is in lower case; empty if there is none.
  std::string_view Field(std::string_view name) const;
  std::string_view path() const { return std::string_view(target).substr(0, target.find('?')); }
};

class RequestReader {
 public:
  static constexpr std::size_t kHeadMax = std::size_t{16} << 10U;
  static constexpr std::size_t kBodyMax = std::size_t{16} << 20U;

  enum class State {
    kEmpty,  // nothing of a request has come
    kInHead,
    kInBody,
    kDone,
    kBad,        // not HTTP/1, or a head that is too long
    kBodyTooBig  // the rest cannot be read
  };

  explicit RequestReader(std::size_t body_max = kBodyMax);
  ~RequestReader();

  // Returns how many of the bytes it has used. The others have to come again, with more behind
  // them, or belong to the next request.
  std::size_t Read(std::string_view bytes);
  State state() const;
  // True once, when the client waits for a word before it sends the body.
  bool TakeExpectation();

  // When it is done. Begins the next one.
  HttpRequest Take();

 private:
  class Parser;
  const std::size_t body_max_;
  std::unique_ptr<Parser> parser_;
};

}  // namespace holdfast::httpd
