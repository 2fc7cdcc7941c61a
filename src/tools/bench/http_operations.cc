#include "tools/bench/http_operations.h"

#include <chrono>
#include <cmath>
#include <cstdlib>
#include <optional>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/json/writer.h"
#include "holdfast/v1/stream.pb.h"
#include "tools/bench/http_wire.h"
#include "tools/bench/requests.h"
#include "tools/load/wires.h"

namespace holdfast::bench {
namespace {

// Empty fields are left out, as the client libraries do.
void WriteText(std::string_view name, std::string_view value, json::JsonWriter& body) {
  if (!value.empty()) {
    body.Name(name);
    body.String(value);
  }
}

void WriteSeconds(std::string_view name, const google::protobuf::Duration& value,
                  json::JsonWriter& body) {
  if (value.nanos() != 0) {
    WriteText(name, fmt::format("{}.{:09}s", value.seconds(), value.nanos()), body);
  } else if (value.seconds() != 0) {
    WriteText(name, fmt::format("{}s", value.seconds()), body);
  }
}

template <typename Request>
void WriteResource(const Request& request, json::JsonWriter& body) {
  WriteText("namespace", request.namespace_(), body);
  WriteText("resource", request.resource(), body);
}

void WriteAcquire(const v1::AcquireRequest& request, json::JsonWriter& body) {
  WriteResource(request, body);
  WriteText("request_id", request.request_id(), body);
  WriteText("owner", request.owner(), body);
  WriteSeconds("ttl", request.ttl(), body);
  WriteSeconds("wait", request.wait(), body);
  if (request.has_client()) {
    body.Name("client");
    body.BeginObject();
    WriteText("client_id", request.client().client_id(), body);
    WriteText("sequence", std::to_string(request.client().sequence()), body);
    WriteText("answered_below", std::to_string(request.client().answered_below()), body);
    body.EndObject();
  }
}

bool BodyHas(std::string_view body, std::string_view text) {
  return body.find(text) != std::string_view::npos;
}

v1::Cause ReadCause(std::string_view body) {
  v1::Cause cause = v1::CAUSE_UNSPECIFIED;
  std::ignore = v1::Cause_Parse(std::string(StringAfter(body, R"("cause":")")), &cause);
  return cause;
}

bool ReadAcquireBody(std::string_view body, v1::AcquireResponse& response) {
  if (const std::string_view lease = StringAfter(body, R"("lease_id":")"); !lease.empty()) {
    response.mutable_granted()->set_lease_id(std::string(lease));
    response.mutable_granted()->set_provisional(BodyHas(body, R"("provisional":true)"));
    return true;
  }
  v1::RefusalCode code = v1::REFUSAL_CODE_UNSPECIFIED;
  const bool known = v1::RefusalCode_Parse(std::string(StringAfter(body, R"("code":")")), &code);
  response.mutable_refused()->set_code(code);
  return known;
}

// Returns false if the body is not a response of this route.
bool ReadResultBody(HttpRoute route, std::string_view body, v1::OperationResult& result) {
  switch (route) {
    case HttpRoute::kAcquire:
      return ReadAcquireBody(body, *result.mutable_acquire());
    case HttpRoute::kRenew:
      if (BodyHas(body, R"("renewed":)")) {
        result.mutable_renew()->mutable_renewed();
        return true;
      }
      result.mutable_renew()->mutable_not_renewed()->set_cause(ReadCause(body));
      return BodyHas(body, R"("not_renewed":)");
    case HttpRoute::kRelease:
      if (BodyHas(body, R"("released":true)")) {
        result.mutable_release()->set_released(true);
        return true;
      }
      result.mutable_release()->set_cause(ReadCause(body));
      return BodyHas(body, R"("released":false)");
    case HttpRoute::kCancel:
      result.mutable_cancel();
      return BodyHas(body, R"("outcome":)");
  }
  return false;
}

void ReadProblemBody(std::string_view body, v1::Problem& problem) {
  v1::Problem::Code code = v1::Problem::INTERNAL;
  std::ignore = v1::Problem::Code_Parse(std::string(StringAfter(body, R"("reason":")")), &code);
  problem.set_code(code);
  problem.set_message(fmt::format("unexpected response: {}", body));
  const std::string retry_after(StringAfter(body, R"("retry_after":")"));
  SetDuration(Millis(std::llround(1000 * std::strtod(retry_after.c_str(), nullptr))),
              *problem.mutable_retry_after());
}

}  // namespace

HttpRoute AppendHttpOperation(const v1::Operation& operation, std::string_view host,
                              std::string& out) {
  json::JsonWriter body;
  body.Reserve(256);
  body.BeginObject();
  const auto post = [&](HttpRoute route, std::string_view path) {
    body.EndObject();
    AppendPost(out, path, host, {}, body.Take());
    return route;
  };
  if (operation.has_acquire()) {
    WriteAcquire(operation.acquire(), body);
    return post(HttpRoute::kAcquire, "/v1/locks/acquire");
  }
  if (operation.has_renew()) {
    WriteResource(operation.renew(), body);
    WriteText("lease_id", operation.renew().lease_id(), body);
    return post(HttpRoute::kRenew, "/v1/locks/renew");
  }
  if (operation.has_release()) {
    WriteResource(operation.release(), body);
    WriteText("lease_id", operation.release().lease_id(), body);
    return post(HttpRoute::kRelease, "/v1/locks/release");
  }
  HF_CHECK(operation.has_cancel(), "the operation has an HTTP route");
  WriteResource(operation.cancel(), body);
  WriteText("request_id", operation.cancel().request_id(), body);
  WriteText("owner", operation.cancel().owner(), body);
  return post(HttpRoute::kCancel, "/v1/locks/cancel");
}

bool TakeHttpResult(HttpRoute route, std::string_view& in, v1::OperationResult& result) {
  const std::optional<Answer> answer = TakeHttpResponse(in);
  if (!answer.has_value()) {
    return false;
  }
  if (!answer->good || !ReadResultBody(route, answer->text, result)) {
    ReadProblemBody(answer->text, *result.mutable_problem());
  }
  return true;
}

}  // namespace holdfast::bench
