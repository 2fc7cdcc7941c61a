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
#include "common/base/time_text.h"
#include "common/http/monitoring.h"
#include "common/net/connection_limiter.h"
#include "dynamodb/server/admin.h"
#include "dynamodb/server/fault_reply.h"
#include "dynamodb/server/protocol.h"

namespace holdfast::dynamodb_server {
namespace {

constexpr std::size_t kReaders = 2;
// Chores come in portions that no request notices, and take at most a tenth of the time while there
// are requests.
constexpr int kChoresAtOnce = 100;
constexpr int kChoresPause = 9;
constexpr std::chrono::seconds kChoresEvery{1};

// What it says is already durable.
bool OnlyReads(std::string_view operation) {
  constexpr std::array<std::string_view, 7> kBegins = {"Get",  "BatchGet", "TransactGet", "Query",
                                                       "Scan", "Describe", "List"};
  return std::any_of(kBegins.begin(), kBegins.end(),
                     [operation](std::string_view begin) { return operation.starts_with(begin); });
}

WallTime RealTime() {
  return WallTime(std::chrono::system_clock::now().time_since_epoch());
}

}  // namespace

Front::Front(http::HttpServer& server, Backend backend, Signatures signatures, Faults faults,
             const Options& options)
    : server_(server),
      backend_(std::move(backend)),
      signatures_(std::move(signatures)),
      faults_(std::move(faults)),
      options_(options),
      readers_(std::make_unique<boost::asio::thread_pool>(kReaders)) {}

Front::~Front() {
  readers_->join();
}

void Front::OnRequest(std::shared_ptr<http::Exchange> exchange) {
  http::HttpRequest& request = exchange->request();
  if (request.method == "GET" && request.path() == http::kHealthPath) {
    return exchange->Respond(http::HealthResponse());
  }
  if (request.method == "GET" && request.path() == http::kReadinessPath) {
    return exchange->Respond(http::ReadinessResponse(server_.CheckReady()));
  }
  if (IsForAdmin(request)) {
    return ServeAdmin(*this, std::move(exchange));
  }
  Visit visit;
  visit.exchange = std::move(exchange);
  visit.begin = Clock::now();
  Received received = Receive(request, signatures_, RealTime());
  if (auto* answer = std::get_if<http::HttpResponse>(&received)) {
    return visit.exchange->Respond(std::move(*answer));
  }
  if (auto* refusal = std::get_if<dynamodb::Reply>(&received)) {
    visit.reply = std::move(*refusal);
    visits_.push_back(std::move(visit));
    return;
  }
  auto& call = std::get<dynamodb::Call>(received);
  visit.exchange->MarkAuthenticated();
  visit.operation = call.operation;
  if (!faults_.empty()) {
    const Subject subject = SubjectOf(call, backend_.about(call));
    if (const auto fault = faults_.Meet(subject)) {
      return Meet(*fault, subject, std::move(visit), std::move(call));
    }
  }
  Decide(std::move(visit), std::move(call));
}

void Front::Meet(const Fault& fault, const Subject& subject, Visit&& visit, dynamodb::Call&& call) {
  switch (fault.kind) {
    case FaultKind::kConflict:
    case FaultKind::kInProgress:
    case FaultKind::kThrottle:
    case FaultKind::kError:
      visit.reply = FaultReply(fault, subject);
      visits_.push_back(std::move(visit));
      return;
    case FaultKind::kDrop:
      visit.drop = true;
      visits_.push_back(std::move(visit));
      return;
    case FaultKind::kErrorAfter:
      visit.fail = true;
      return Decide(std::move(visit), std::move(call));
    case FaultKind::kDropAfter:
      visit.drop = true;
      return Decide(std::move(visit), std::move(call));
    case FaultKind::kDelay:
      return server_.After(fault.delay,
                           [this, visit = std::move(visit), call = std::move(call)]() mutable {
                             Decide(std::move(visit), std::move(call));
                           });
    case FaultKind::kHold:
      visit.reply = backend_.answer(call, now(), true);
      if (visit.reply.held.has_value()) {
        if (fault.delay > Duration(0)) {
          server_.After(fault.delay, [this, held = *visit.reply.held] { Release(held); });
        }
        held_.emplace(*visit.reply.held, std::move(visit));
      } else {
        visits_.push_back(std::move(visit));
      }
      return;
  }
}

void Front::Decide(Visit&& visit, dynamodb::Call&& call) {
  if (backend_.reads_much(call.operation)) {
    return DecideBeside(std::move(visit), std::move(call));
  }
  visit.reply = backend_.answer(call, now(), false);
  if (call.operation == "UpdateTable" || call.operation == "UpdateTimeToLive") {
    chores_at_ = {};  // what a new index lacks is put into it at once
  }
  visits_.push_back(std::move(visit));
}

void Front::DecideBeside(Visit&& visit, dynamodb::Call&& call) {
  auto shared = std::make_shared<Visit>(std::move(visit));
  boost::asio::post(*readers_, [this, shared, call = std::move(call), now = now()] {
    shared->reply = backend_.answer(call, now, false);
    shared->answer = AnswerOf(shared->exchange->request(), shared->reply);
    server_.Post([this, shared] { visits_.push_back(std::move(*shared)); });
  });
}

void Front::OnTurnEnd() {
  std::vector<Visit> visits = std::exchange(visits_, {});
  const auto writes = std::stable_partition(
      visits.begin(), visits.end(), [](const Visit& visit) { return OnlyReads(visit.operation); });
  std::for_each(visits.begin(), writes, [this](Visit& visit) { Finish(std::move(visit)); });
  const bool committed = Commit();
  std::for_each(writes, visits.end(), [&](Visit& visit) {
    visit.fail = visit.fail || !committed;
    Finish(std::move(visit));
  });
  if (!log_.empty()) {
    std::fwrite(log_.data(), 1, log_.size(), stderr);
    log_.clear();
  }
  if (Clock::now() >= chores_at_) {
    DoChores(visits.empty());
  }
}

bool Front::Commit() {
  if (!backend_.has_changes()) {
    return true;
  }
  const Clock::time_point begin = Clock::now();
  const Status committed = backend_.commit();
  meter_.CountCommit(committed.ok(), Clock::now() - begin);
  if (!committed.ok() && commit_failure_log_.Allow()) {
    log::Error("the writes of a turn may be lost error=\"{}\"", committed.error().message);
  }
  return committed.ok();
}

void Front::DoChores(bool is_idle) {
  const Clock::time_point begin = Clock::now();
  const bool more = backend_.do_chores(now(), kChoresAtOnce);
  if (Commit() && more) {
    const Clock::duration pause =
        is_idle ? Clock::duration(0) : kChoresPause * (Clock::now() - begin);
    chores_at_ = Clock::now() + pause;
    return server_.After(pause, [] {});  // at the latest, there is another turn then
  }
  chores_at_ = begin + kChoresEvery;
  for (const auto& then : std::exchange(after_chores_, {})) {
    then();
  }
}

void Front::Finish(Visit&& visit) {
  if (visit.fail) {
    dynamodb::Reply error = FaultReply({.kind = FaultKind::kError}, {});
    error.table = std::move(visit.reply.table);
    error.key = std::move(visit.reply.key);
    visit.reply = std::move(error);
    visit.answer.reset();
  }
  const Duration took = Clock::now() - visit.begin;
  meter_.CountRequest(visit.operation, visit.drop ? "dropped" : visit.reply.error, took);
  if (options_.log_requests) {
    Log(visit, took);
  }
  if (visit.drop) {
    return visit.exchange->Drop();
  }
  visit.exchange->Respond(visit.answer.has_value()
                              ? std::move(*visit.answer)
                              : AnswerOf(visit.exchange->request(), visit.reply));
}

void Front::Log(const Visit& visit, Duration took) {
  const auto or_dash = [](const std::string& text) {
    return text.empty() ? "-" : EscapeLine(text);
  };
  const dynamodb::Reply& reply = visit.reply;
  fmt::format_to(std::back_inserter(log_), "{} {} {} {} {} {:.2f} ms\n", FormatRfc3339(now()),
                 or_dash(visit.operation), or_dash(reply.table), or_dash(reply.key),
                 visit.drop            ? "dropped"
                 : reply.error.empty() ? "ok"
                                       : reply.error.c_str(),
                 static_cast<double>(reply.half_units) / 2,
                 std::chrono::duration<double, std::milli>(took).count());
}

void Front::OnStop() {
  DropHeld();
}

// The client is probably an SDK, which cannot read a problem, so there is no body.
http::HttpResponse Front::UnreadableRequest(int status, const Error& /*error*/) const {
  return {.status = status == 431 ? 400 : status};
}

http::HttpResponse Front::TooManyConnections(const std::string& reason) const {
  dynamodb::Reply reply = dynamodb::ErrorReply(503, "ServiceUnavailable", reason);
  return AnswerOf(http::HttpRequest(), reply);
}

void Front::DropHeld() {
  for (auto& [id, visit] : std::exchange(held_, {})) {
    visit.exchange->Drop();
  }
}

std::string Front::Metrics() const {
  return meter_.Text({.connections = server_.connections(),
                      .held = held_.size(),
                      .disk_bytes = backend_.disk_bytes()}) +
         net::ConnectionLimiter::Metrics("holdfast_dynamodb_");
}

std::vector<Front::Held> Front::held() const {
  std::vector<Held> all;
  std::transform(held_.begin(), held_.end(), std::back_inserter(all), [](const auto& held) {
    return Held{held.first, held.second.reply.table, held.second.reply.key};
  });
  return all;
}

bool Front::Release(std::uint64_t held) {
  auto node = held_.extract(held);
  if (node.empty()) {
    return false;
  }
  node.mapped().reply = backend_.finish(held, now());
  visits_.push_back(std::move(node.mapped()));
  return true;
}

WallTime Front::now() const {
  return RealTime() + ahead_;
}

void Front::Advance(Duration by, std::function<void()> then) {
  ahead_ += by;
  chores_at_ = {};
  after_chores_.push_back(std::move(then));
}

Status Front::Reset() {
  DropHeld();
  return backend_.clear();
}

void Front::Backup(const std::string& folder, std::function<void(const Status&)> then) {
  boost::asio::post(*readers_, [this, folder, then = std::move(then)] {
    server_.Post([then, copied = backend_.copy_to(folder)] { then(copied); });
  });
}

}  // namespace holdfast::dynamodb_server
