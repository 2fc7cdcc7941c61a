// Between the event loop and the store: decides the requests of a turn one after the other, makes
// them durable with one commit, and then answers. What reads much runs beside, in other threads.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/log_throttle.h"
#include "common/base/time.h"
#include "common/http/http_server.h"
#include "dynamodb/server/backend.h"
#include "dynamodb/server/faults.h"
#include "dynamodb/server/meter.h"
#include "dynamodb/server/signature.h"
#include "holdfast/result.h"

namespace boost::asio {
class thread_pool;
}

namespace holdfast::dynamodb_server {

class Front final : public http::RequestHandler {
 public:
  struct Options {
    bool log_requests = false;  // a line for each, to standard error
    bool may_reset = false;
  };
  // The server must outlive it.
  Front(http::HttpServer& server, Backend backend, Signatures signatures, Faults faults,
        const Options& options);
  ~Front() override;
  Front(const Front&) = delete;
  Front& operator=(const Front&) = delete;

  void OnRequest(std::shared_ptr<http::Exchange> exchange) override;
  void OnTurnEnd() override;
  void OnStop() override;
  http::HttpResponse UnreadableRequest(int status, const Error& error) const override;
  http::HttpResponse TooManyConnections(const std::string& reason) const override;
  bool requires_authentication() const override { return signatures_.has_keys(); }

  // ---- For administrators. On the thread of the loop.

  const Options& options() const { return options_; }
  const Signatures& signatures() const { return signatures_; }
  Faults& faults() { return faults_; }
  std::string Metrics() const;

  struct Held {
    std::uint64_t id = 0;
    std::string table;
    std::string key;
  };
  std::vector<Held> held() const;
  // Runs the transaction, whose client gets its answer. False: there is none with that id.
  bool Release(std::uint64_t held);

  // What the store takes for the time.
  WallTime now() const;
  // Moves it forward, and calls `then` when all work that was due by then is done.
  void Advance(Duration by, std::function<void()> then);

  // Transactions that are held end without an answer.
  Status Reset();
  void Backup(const std::string& folder, std::function<void(const Status&)> then);

 private:
  using Clock = std::chrono::steady_clock;

  // A request for an operation, and what becomes of it.
  struct Visit {
    std::shared_ptr<http::Exchange> exchange;
    std::string operation;
    Clock::time_point begin;
    dynamodb::Reply reply;
    std::optional<http::HttpResponse> answer;  // made of the reply already
    bool drop = false;                         // instead of an answer
    bool fail = false;                         // an error instead of an answer
  };

  void Meet(const Fault& fault, const Subject& subject, Visit&& visit, dynamodb::Call&& call);
  void Decide(Visit&& visit, dynamodb::Call&& call);
  void DecideBeside(Visit&& visit, dynamodb::Call&& call);
  bool Commit();
  void DoChores(bool is_idle);
  void Finish(Visit&& visit);
  void Log(const Visit& visit, Duration took);
  void DropHeld();

  http::HttpServer& server_;
  const Backend backend_;
  Signatures signatures_;
  Faults faults_;
  const Options options_;
  Meter meter_;
  log::Throttle commit_failure_log_;
  std::string log_;  // lines of this turn

  std::vector<Visit> visits_;  // of this turn, decided
  std::map<std::uint64_t, Visit> held_;

  Duration ahead_{0};  // of the real time
  Clock::time_point chores_at_;
  std::vector<std::function<void()>> after_chores_;

  // Last, so that its threads end first.
  std::unique_ptr<boost::asio::thread_pool> readers_;
};

}  // namespace holdfast::dynamodb_server
