// Implements request execution, group commit, fault injection and the scheduling of maintenance.
#include "dynamodb/server/front.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <iterator>
#include <string_view>
#include <utility>
#include <variant>

#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <fmt/chrono.h>
#include <fmt/format.h>

#include "common/base/escape.h"
#include "common/base/log.h"
#include "common/base/text.h"
#include "common/base/time_text.h"
#include "common/http/monitoring.h"
#include "common/http/request_origin.h"
#include "common/net/connection_limiter.h"
#include "common/net/listen.h"
#include "dynamodb/server/admin.h"
#include "dynamodb/server/fault_response.h"
#include "dynamodb/server/protocol.h"

namespace holdfast::dynamodb_server {
namespace {

constexpr std::size_t kReaders = 2;
// Maintenance runs in batches that are too small to delay requests noticeably. While requests
// arrive, it takes at most a tenth of the time.
constexpr int kMaintenanceBatchSize = 100;
constexpr int kMaintenancePauseFactor = 9;
constexpr std::chrono::seconds kMaintenanceInterval{1};

// Read-only operations see only committed data, so their responses need not wait for the commit.
bool IsReadOnly(std::string_view operation) {
  constexpr std::array<std::string_view, 7> kPrefixes = {"Get",  "BatchGet", "TransactGet", "Query",
                                                         "Scan", "Describe", "List"};
  return std::any_of(kPrefixes.begin(), kPrefixes.end(),
                     [operation](std::string_view begin) { return operation.starts_with(begin); });
}

WallTime RealTime() {
  return WallTime(std::chrono::system_clock::now().time_since_epoch());
}

}  // namespace

Front::Front(http::HttpServer& server, Backend backend, SignatureVerifier signatures,
             FaultInjector faults, const Options& options)
    : server_(server),
      backend_(std::move(backend)),
      signatures_(std::move(signatures)),
      faults_(std::move(faults)),
      options_(options),
      readers_(std::make_unique<boost::asio::thread_pool>(kReaders)) {}

Front::~Front() {
  readers_->join();
}

http::CredentialCheck Front::CheckCredentials(const http::HttpRequest& head,
                                              const http::ClientInfo& /*client*/) {
  using enum http::CredentialCheck;
  if (IsAdminRequest(head)) {
    std::string_view secret = head.Field("authorization");
    CutAt(secret, ' ');
    return signatures_.IsSecret(Trim(secret)) ? kValid : kInvalid;
  }
  return signatures_.MayNameKey(head) ? kNeedsBody : kInvalid;
}

void Front::OnRequest(std::shared_ptr<http::Exchange> exchange) {
  http::HttpRequest& request = exchange->request();
  if (auto refusal = RefuseSite(request)) {
    return exchange->Respond(std::move(*refusal));
  }
  if (request.method == "GET" && request.path() == http::kHealthPath) {
    return exchange->Respond(http::HealthResponse());
  }
  if (request.method == "GET" && request.path() == http::kReadinessPath) {
    return exchange->Respond(http::ReadinessResponse(server_.CheckReady()));
  }
  if (IsAdminRequest(request)) {
    return ServeAdmin(*this, std::move(exchange));
  }
  PendingRequest pending;
  pending.exchange = std::move(exchange);
  pending.begin = Clock::now();
  DecodedRequest decoded = DecodeRequest(request, signatures_, RealTime());
  if (auto* http_response = std::get_if<http::HttpResponse>(&decoded)) {
    return pending.exchange->Respond(std::move(*http_response));
  }
  if (auto* rejection = std::get_if<dynamodb::ApiResponse>(&decoded)) {
    pending.response = std::move(*rejection);
    executed_.push_back(std::move(pending));
    return;
  }
  auto& api_request = std::get<dynamodb::ApiRequest>(decoded);
  pending.exchange->MarkAuthenticated();
  pending.operation = api_request.operation;
  if (!faults_.empty()) {
    const RequestSummary summary =
        SummarizeRequest(api_request, backend_.find_targets(api_request));
    if (const auto fault = faults_.Evaluate(summary)) {
      return InjectFault(*fault, summary, std::move(pending), std::move(api_request));
    }
  }
  Execute(std::move(pending), std::move(api_request));
}

// With access keys, pages of any site may call the store, as they may call DynamoDB.
std::optional<http::HttpResponse> Front::RefuseSite(const http::HttpRequest& request) const {
  if (signatures_.has_keys()) {
    return std::nullopt;
  }
  const http::SiteRules rules{.is_loopback = net::IsLoopback(server_.address()),
                              .port = server_.port()};
  return http::RefuseOtherSite(request, rules).transform([](const http::SiteRefusal& refusal) {
    dynamodb::ApiResponse response =
        dynamodb::ErrorResponse(refusal.status, "AccessDeniedException", refusal.error.message);
    // The request is left out, so that the response has no header that admits its origin.
    return ToHttpResponse(http::HttpRequest(), response);
  });
}

void Front::InjectFault(const Fault& fault, const RequestSummary& summary, PendingRequest&& pending,
                        dynamodb::ApiRequest&& api_request) {
  switch (fault.kind) {
    case FaultKind::kConflict:
    case FaultKind::kInProgress:
    case FaultKind::kThrottle:
    case FaultKind::kError:
      pending.response = FaultResponse(fault, summary);
      executed_.push_back(std::move(pending));
      return;
    case FaultKind::kDrop:
      pending.drop = true;
      executed_.push_back(std::move(pending));
      return;
    case FaultKind::kErrorAfter:
      pending.fail = true;
      return Execute(std::move(pending), std::move(api_request));
    case FaultKind::kDropAfter:
      pending.drop = true;
      return Execute(std::move(pending), std::move(api_request));
    case FaultKind::kDelay:
      return server_.After(fault.delay, [this, pending = std::move(pending),
                                         api_request = std::move(api_request)]() mutable {
        Execute(std::move(pending), std::move(api_request));
      });
    case FaultKind::kHold:
      pending.response = backend_.handle(api_request, now(), true);
      if (pending.response.held.has_value()) {
        if (fault.delay > Duration(0)) {
          server_.After(fault.delay, [this, held = *pending.response.held] { Release(held); });
        }
        held_.emplace(*pending.response.held, std::move(pending));
      } else {
        executed_.push_back(std::move(pending));
      }
      return;
  }
}

void Front::Execute(PendingRequest&& pending, dynamodb::ApiRequest&& api_request) {
  if (backend_.is_bulk_read(api_request.operation)) {
    return ExecuteOnReaderThread(std::move(pending), std::move(api_request));
  }
  pending.response = backend_.handle(api_request, now(), false);
  if (api_request.operation == "UpdateTable" || api_request.operation == "UpdateTimeToLive") {
    next_maintenance_ = {};  // This starts the backfill immediately.
  }
  executed_.push_back(std::move(pending));
}

void Front::ExecuteOnReaderThread(PendingRequest&& pending, dynamodb::ApiRequest&& api_request) {
  auto shared = std::make_shared<PendingRequest>(std::move(pending));
  boost::asio::post(*readers_, [this, shared, api_request = std::move(api_request), now = now()] {
    shared->response = backend_.handle(api_request, now, false);
    shared->http_response = ToHttpResponse(shared->exchange->request(), shared->response);
    server_.Post([this, shared] { executed_.push_back(std::move(*shared)); });
  });
}

void Front::OnTurnEnd() {
  std::vector<PendingRequest> executed = std::exchange(executed_, {});
  const auto writes = std::stable_partition(
      executed.begin(), executed.end(),
      [](const PendingRequest& pending) { return IsReadOnly(pending.operation); });
  std::for_each(executed.begin(), writes,
                [this](PendingRequest& pending) { SendResponse(std::move(pending)); });
  const bool committed = Commit();
  std::for_each(writes, executed.end(), [&](PendingRequest& pending) {
    pending.fail = pending.fail || !committed;
    SendResponse(std::move(pending));
  });
  for (const auto& done : std::exchange(after_commit_, {})) {
    done(committed);
  }
  if (!log_.empty()) {
    std::fwrite(log_.data(), 1, log_.size(), stderr);
    log_.clear();
  }
  if (Clock::now() >= next_maintenance_) {
    RunMaintenance(executed.empty());
  }
}

bool Front::Commit() {
  if (!backend_.has_changes()) {
    return true;
  }
  const Clock::time_point begin = Clock::now();
  const Status committed = backend_.commit();
  metrics_.CountCommit(committed.ok(), Clock::now() - begin);
  if (!committed.ok() && commit_failure_log_.Allow()) {
    log::Error("commit failed, writes may be lost error=\"{}\"", committed.error().message);
  }
  return committed.ok();
}

void Front::RunMaintenance(bool is_idle) {
  const Clock::time_point begin = Clock::now();
  const bool more = backend_.run_maintenance(now(), kMaintenanceBatchSize);
  if (Commit() && more) {
    const Clock::duration pause =
        is_idle ? Clock::duration(0) : kMaintenancePauseFactor * (Clock::now() - begin);
    next_maintenance_ = Clock::now() + pause;
    return server_.After(pause, [] {});  // The empty timer wakes the event loop for the next batch.
  }
  next_maintenance_ = begin + kMaintenanceInterval;
  for (const auto& done : std::exchange(after_maintenance_, {})) {
    done();
  }
}

void Front::SendResponse(PendingRequest&& pending) {
  if (pending.fail) {
    dynamodb::ApiResponse error = FaultResponse({.kind = FaultKind::kError}, {});
    error.table = std::move(pending.response.table);
    error.key = std::move(pending.response.key);
    pending.response = std::move(error);
    pending.http_response.reset();
  }
  const Duration latency = Clock::now() - pending.begin;
  metrics_.CountRequest(pending.operation, pending.drop ? "dropped" : pending.response.error,
                        latency);
  if (options_.log_requests) {
    LogRequest(pending, latency);
  }
  if (pending.drop) {
    return pending.exchange->Drop();
  }
  pending.exchange->Respond(pending.http_response.has_value()
                                ? std::move(*pending.http_response)
                                : ToHttpResponse(pending.exchange->request(), pending.response));
}

void Front::LogRequest(const PendingRequest& pending, Duration latency) {
  const auto or_dash = [](const std::string& text) {
    return text.empty() ? "-" : EscapeLine(text);
  };
  const dynamodb::ApiResponse& response = pending.response;
  fmt::format_to(std::back_inserter(log_), "{} {} {} {} {} {} {:.2f} ms\n", FormatRfc3339(now()),
                 or_dash(pending.operation), or_dash(response.table), or_dash(response.key),
                 pending.drop             ? "dropped"
                 : response.error.empty() ? "ok"
                                          : response.error.c_str(),
                 static_cast<double>(response.half_units) / 2,
                 std::chrono::duration<double, std::milli>(latency).count());
}

void Front::OnStop() {
  DropHeld();
}

// The client is probably an SDK, which cannot read a problem, so there is no body.
http::HttpResponse Front::UnreadableRequest(int status, const Error& /*error*/,
                                            std::string_view /*target*/) const {
  return {.status = status == 431 ? 400 : status};
}

http::HttpResponse Front::TooManyConnections(const std::string& reason) const {
  dynamodb::ApiResponse response = dynamodb::ErrorResponse(503, "ServiceUnavailable", reason);
  return ToHttpResponse(http::HttpRequest(), response);
}

void Front::DropHeld() {
  for (auto& [id, pending] : std::exchange(held_, {})) {
    pending.exchange->Drop();
  }
}

std::string Front::Metrics() const {
  return metrics_.Text({.connections = server_.connections(),
                        .held = held_.size(),
                        .disk_bytes = backend_.disk_bytes()}) +
         net::ConnectionLimiter::Metrics("holdfast_dynamodb_");
}

std::vector<Front::Held> Front::held() const {
  std::vector<Held> all;
  std::transform(held_.begin(), held_.end(), std::back_inserter(all), [](const auto& held) {
    return Held{held.first, held.second.response.table, held.second.response.key};
  });
  return all;
}

bool Front::Release(std::uint64_t held) {
  auto node = held_.extract(held);
  if (node.empty()) {
    return false;
  }
  node.mapped().response = backend_.finish_held(held, now());
  executed_.push_back(std::move(node.mapped()));
  return true;
}

WallTime Front::now() const {
  return RealTime() + clock_offset_;
}

void Front::AdvanceClock(Duration by, std::function<void()> done) {
  backend_.advance_clock(now(), by);
  clock_offset_ += by;
  next_maintenance_ = {};
  after_maintenance_.push_back(std::move(done));
}

void Front::InjectStreamFault(items::StreamFault::Kind kind, const json::JsonObject& request,
                              std::function<void(const items::Outcome<std::string>&)> done) {
  after_commit_.emplace_back([outcome = backend_.inject_stream_fault(kind, request, now()),
                              done = std::move(done)](bool committed) {
    done(committed ? outcome
                   : items::Failure{.code = items::FailureCode::kStorage,
                                    .message = "the disk cannot be written"});
  });
}

Status Front::Reset() {
  DropHeld();
  return backend_.clear();
}

void Front::Backup(const std::string& folder, std::function<void(const Status&)> done) {
  boost::asio::post(*readers_, [this, folder, done = std::move(done)] {
    server_.Post([done, copied = backend_.copy_to(folder)] { done(copied); });
  });
}

}  // namespace holdfast::dynamodb_server
