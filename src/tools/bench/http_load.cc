#include "tools/bench/http_load.h"

#include <chrono>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "common/json/writer.h"
#include "tools/bench/http_wire.h"
#include "tools/bench/pair_load.h"
#include "tools/load/wires.h"

namespace holdfast::bench {
namespace {

// Returns the text as the inside of a JSON string.
std::string EscapeForJson(std::string_view text) {
  json::JsonWriter writer;
  writer.String(text);
  const std::string quoted = writer.Take();
  return quoted.substr(1, quoted.size() - 2);
}

PairResponse FatalResponse(ErrorCode code, std::string_view status, std::string_view body) {
  return {.kind = PairResponse::Kind::kFatal,
          .error = Error{code, fmt::format("unexpected response: {} {}", status, body), {}, {}}};
}

// Classifies a response whose status is not 200.
PairResponse ReadHttpProblem(std::string_view status, std::string_view body) {
  if (status == "429" || status.starts_with('5')) {
    const std::string_view reason = StringAfter(body, R"("reason":")");
    return {PairResponse::Kind::kFailure, std::string(reason.empty() ? status : reason)};
  }
  return FatalResponse(status == "401"   ? ErrorCode::kUnauthenticated
                       : status == "403" ? ErrorCode::kPermissionDenied
                       : status == "404" ? ErrorCode::kNotFound
                                         : ErrorCode::kInvalidArgument,
                       status, body);
}

// The keys of its workers must already be escaped for JSON.
class HttpDialect final : public Dialect {
 public:
  explicit HttpDialect(const LocksBenchOptions& options)
      : options_(options),
        body_start_(
            fmt::format(R"({{"namespace":"{}","resource":")", EscapeForJson(options.name_space))),
        owner_and_ttl_(fmt::format(R"(","owner":"bench","ttl":"{}s")",
                                   std::chrono::duration<double>(options.ttl).count())) {}

  // Each worker is a client with one request at a time, so its turns are the sequence numbers.
  void AppendAcquire(PairWorker& worker, std::string& out) override {
    body_.assign(body_start_).append(worker.key);
    if (options_.request_ids != RequestIds::kNone) {
      body_.append(R"(","request_id":")").append(worker.client_id, 0, 16);
      fmt::format_to(std::back_inserter(body_), "{:016x}", worker.turn);
    }
    body_.append(owner_and_ttl_);
    if (options_.request_ids == RequestIds::kWatermark) {
      const std::string sequence = std::to_string(worker.turn);
      body_.append(R"(,"client":{"client_id":")").append(worker.client_id);
      body_.append(R"(","sequence":")").append(sequence);
      body_.append(R"(","answered_below":")").append(sequence).append(R"("})");
    }
    AppendPost(out, "/v1/locks/acquire", worker.endpoint, options_.token, body_.append("}"));
  }

  void AppendRelease(const PairWorker& worker, std::string& out) override {
    body_.assign(body_start_).append(worker.key);
    body_.append(R"(","lease_id":")").append(worker.proof).append(R"("})");
    AppendPost(out, "/v1/locks/release", worker.endpoint, options_.token, body_);
  }

  std::optional<PairResponse> TakeResponse(PairWorker& worker, std::string_view& in) override {
    constexpr std::string_view kVersion = "HTTP/1.1 ";
    const std::string_view received = in;
    const std::optional<Answer> answer = TakeHttpResponse(in);
    if (!answer.has_value()) {
      return std::nullopt;
    }
    const std::string_view body = answer->text;
    if (!answer->good) {
      return ReadHttpProblem(
          received.starts_with(kVersion) ? received.substr(kVersion.size(), 3) : "", body);
    }
    return worker.releasing ? ReadRelease(body) : ReadAcquire(worker, body);
  }

 private:
  static PairResponse ReadAcquire(PairWorker& worker, std::string_view body) {
    worker.proof = StringAfter(body, R"("lease_id":")");
    return worker.proof.empty() ? ReadRefusal("", R"("code":")", body) : PairResponse{};
  }

  static PairResponse ReadRelease(std::string_view body) {
    return body.find(R"("released":true)") == std::string_view::npos
               ? ReadRefusal("RELEASE_", R"("cause":")", body)
               : PairResponse{};
  }

  static PairResponse ReadRefusal(const char* name_prefix, std::string_view field,
                                  std::string_view body) {
    const std::string name(StringAfter(body, field));
    return name.empty() ? FatalResponse(ErrorCode::kInternal, "200", body)
                        : PairResponse{PairResponse::Kind::kRefusal, name_prefix + name};
  }

  const LocksBenchOptions& options_;
  const std::string body_start_;
  const std::string owner_and_ttl_;
  std::string body_;  // It is a member so that its memory is reused.
};

}  // namespace

Result<BenchReport> RunHttpLoad(const LocksBenchOptions& options) {
  HttpDialect dialect(options);
  Result<PairLoadResult> result = RunPairLoad({.endpoints = options.endpoints,
                                               .tls = options.tls,
                                               .connections = options.concurrency,
                                               .prefix = EscapeForJson(options.prefix),
                                               .connect_timeout = options.connect_timeout,
                                               .recorder = RecorderOf(options, {})},
                                              dialect);
  if (!result.ok()) {
    return result.error();
  }
  return BenchReport{
      .options = options, .load = std::move(result->load), .unanswered = result->unanswered};
}

}  // namespace holdfast::bench
