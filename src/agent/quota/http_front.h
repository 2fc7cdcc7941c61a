// HTTP/1.1 in plain text for the processes around an agent, on a thread of its own. Answers come
// from memory, so nothing waits.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "agent/quota/agent.h"
#include "agent/quota/http_api.h"
#include "holdfast/result.h"

namespace holdfast::agent {

class HttpFront {
 public:
  using Answer = std::function<http::HttpResponse(const HttpApiRequest&)>;

  // HOST:PORT; port 0 takes a free one. `answer` runs on the thread of the front.
  static Result<std::unique_ptr<HttpFront>> Start(const std::string& listen, Answer answer);
  // Cuts the connections.
  ~HttpFront();
  HttpFront(const HttpFront&) = delete;
  HttpFront& operator=(const HttpFront&) = delete;

  // HOST:PORT with the port that it has.
  const std::string& address() const;

 private:
  class Impl;
  explicit HttpFront(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

// What HandleHttpApiRequest says of the leases of this agent, which has to outlive it.
HttpFront::Answer AnswersOf(Agent& agent);

}  // namespace holdfast::agent
