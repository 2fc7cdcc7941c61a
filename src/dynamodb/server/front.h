// Connects the HTTP server to the store. It executes the requests of one event loop iteration in
// order, commits their writes together, and then responds. Bulk reads run on separate threads.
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
    bool log_requests = false;  // Writes a line per request to standard error.
    // Allows POST /admin/reset.
    bool may_reset = false;
  };
  // A new connection has not authenticated until the end of its first body, of up to 16 MiB.
  static constexpr http::ListenerOptions kListener{.max_unauthenticated_bytes =
                                                       2 * net::kUnauthenticatedBytesMax};

  // `server` must outlive the front.
  Front(http::HttpServer& server, Backend backend, SignatureVerifier signatures,
        FaultInjector faults, const Options& options);
  ~Front() override;
  Front(const Front&) = delete;
  Front& operator=(const Front&) = delete;

  void OnRequest(std::shared_ptr<http::Exchange> exchange) override;
  void OnTurnEnd() override;
  void OnStop() override;
  http::HttpResponse UnreadableRequest(int status, const Error& error,
                                       std::string_view target) const override;
  http::HttpResponse TooManyConnections(const std::string& reason) const override;
  http::CredentialCheck CheckCredentials(const http::HttpRequest& head,
                                         const http::ClientInfo& client) override;
  bool requires_authentication() const override { return signatures_.has_keys(); }

  // ---- For the admin API. Call these on the event loop's thread.

  const Options& options() const { return options_; }
  const SignatureVerifier& signatures() const { return signatures_; }
  FaultInjector& faults() { return faults_; }
  // Returns all metrics in the Prometheus text format.
  std::string Metrics() const;

  struct Held {
    std::uint64_t id = 0;
    std::string table;
    std::string key;
  };
  std::vector<Held> held() const;
  // Runs a held transaction and responds to its client. Returns false if the id is unknown.
  bool Release(std::uint64_t held);

  // Returns the store's time, which is the real time plus all clock advances.
  WallTime now() const;
  // Advances the store's clock, and calls `done` when all maintenance that became due has finished.
  void AdvanceClock(Duration by, std::function<void()> done);

  // Injects a fault into a stream, and calls `done` with the response when it has been committed.
  void InjectStreamFault(items::StreamFault::Kind kind, const json::JsonObject& request,
                         std::function<void(const items::Outcome<std::string>&)> done);

  // Deletes all data. The connections of held transactions are closed without a response.
  Status Reset();
  // Copies the data into a new folder on a reader thread, then calls `done` on the loop's thread.
  void Backup(const std::string& folder, std::function<void(const Status&)> done);

 private:
  using Clock = std::chrono::steady_clock;

  // An API request whose response has not been sent yet.
  struct PendingRequest {
    std::shared_ptr<http::Exchange> exchange;
    std::string operation;
    Clock::time_point begin;
    dynamodb::ApiResponse response;
    // Set if a reader thread has already encoded `response`.
    std::optional<http::HttpResponse> http_response;
    bool drop = false;  // Close the connection instead of responding.
    bool fail = false;  // Send status 500 instead of `response`.
  };

  std::optional<http::HttpResponse> RefuseSite(const http::HttpRequest& request) const;
  void InjectFault(const Fault& fault, const RequestSummary& summary, PendingRequest&& pending,
                   dynamodb::ApiRequest&& api_request);
  void Execute(PendingRequest&& pending, dynamodb::ApiRequest&& api_request);
  void ExecuteOnReaderThread(PendingRequest&& pending, dynamodb::ApiRequest&& api_request);
  // Returns false if the commit failed.
  bool Commit();
  void RunMaintenance(bool is_idle);
  void SendResponse(PendingRequest&& pending);
  void LogRequest(const PendingRequest& pending, Duration latency);
  void DropHeld();

  http::HttpServer& server_;
  const Backend backend_;
  SignatureVerifier signatures_;
  FaultInjector faults_;
  const Options options_;
  ServerMetrics metrics_;
  log::Throttle commit_failure_log_;
  std::string log_;  // the request log of this event loop iteration

  // These requests get their response at the end of this iteration.
  std::vector<PendingRequest> executed_;
  std::vector<std::function<void(bool committed)>> after_commit_;
  std::map<std::uint64_t, PendingRequest> held_;

  Duration clock_offset_{0};  // added to the real time
  Clock::time_point next_maintenance_;
  std::vector<std::function<void()>> after_maintenance_;

  // This is the last member, so that its threads stop before the others are destroyed.
  std::unique_ptr<boost::asio::thread_pool> readers_;
};

}  // namespace holdfast::dynamodb_server
