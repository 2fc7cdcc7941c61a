// Requests to HTTP servers, by libcurl. Redirects are not followed. When a connection that was kept
// turns out to be closed, libcurl sends again on a new one: a request may arrive twice.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::fetch {

// Paths of PEM files; each may be empty.
struct Trust {
  std::string ca = {};
  std::string certificate = {};
  std::string key = {};
};

// Version 4 of AWS.
struct Signature {
  std::string scope = {};  // REGION:SERVICE; empty: none
  std::string key_id = {};
  std::string secret = {};
};

struct Request {
  std::string method = "GET";
  std::string url = {};
  std::vector<std::string> fields = {};  // "Name: value"
  std::string body = {};
  Duration timeout = Seconds(10);  // of all of it; zero: none
  std::size_t answer_bytes_max = std::size_t{16} << 20U;
  bool may_cut = false;  // a longer answer, which else counts as none
  bool direct = false;   // past the proxy of the environment, as loopback always is
  Trust trust = {};
  Signature signature = {};
};

struct Response {
  int status = 0;  // 0: no whole answer came, and the body says why
  std::string body = {};
  std::map<std::string, std::string> fields = {};  // names in lower case
  bool sent = true;                                // false: the request has surely not left
};

// Blocks.
Response FetchNow(Request request);

// Many at once over connections that are kept, on a thread of its own.
class Fetcher {
 public:
  Fetcher();
  // What is under way ends without a word.
  ~Fetcher();
  Fetcher(const Fetcher&) = delete;
  Fetcher& operator=(const Fetcher&) = delete;

  // `then` is called on that thread.
  void Fetch(Request request, std::function<void(Response)> then);

 private:
  class Transfers;
  const std::unique_ptr<Transfers> transfers_;
};

bool LooksLikeUrl(const std::string& text);
// In brackets for IPv6. kInvalidArgument names `field` unless it is a URL of http or https.
Result<std::string> HostOf(const std::string& url, const std::string& field);
// For a piece of a path or a query.
std::string Escaped(const std::string& text);

}  // namespace holdfast::fetch
