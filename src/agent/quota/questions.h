// The HTTP API of an agent, without sockets:
//
//   POST /v1/allow {"pool": "api", "cost": 1}    for programs
//   GET  /v1/check?pool=api&cost=1               for reverse proxies: status and headers are all
//   GET  /metrics                                for Prometheus
//
// With `refuse=403` that is the status of a refusal, for proxies that pass on no other than that.
// A proxy may name the pool in X-Holdfast-Pool and the cost in X-Holdfast-Cost instead. If the
// query names a pool these do not count: many proxies pass on what their own clients have sent.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "common/base/quota_size.h"
#include "common/http/http_response.h"
#include "holdfast/result.h"

namespace holdfast::agent {

struct Question {
  std::string method;
  std::string target;
  std::string content_type;
  std::string pool_header;
  std::string cost_header;
  std::string body;
};

struct Wish {
  std::string pool;
  MilliTokens cost = kOneToken;
};
// As people write them; no cost is one token.
Result<Wish> WishOf(const std::string& pool, const std::string& cost);

// Decides, and answers as for /v1/allow.
using Decide = std::function<http::HttpResponse(const std::string& pool, MilliTokens cost)>;

// What /metrics says.
using Metrics = std::function<std::string()>;

http::HttpResponse AnswerQuestion(const Question& question, const Decide& decide,
                                  const Metrics& metrics);

}  // namespace holdfast::agent
