#include "tools/bench/pair_load.h"

#include <deque>
#include <utility>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/id.h"
#include "tools/bench/client_connection.h"

namespace holdfast::bench {
namespace {

class PairConnection final : public ClientConnection {
 public:
  PairConnection(ClientSocket socket, Dialect& dialect)
      : ClientConnection(std::move(socket)), dialect_(dialect) {}

  void AddWorker(std::string key, std::string_view endpoint) {
    workers_.push_back({{std::move(key), ToHex(RandomId()), endpoint}});
  }

  void Begin(Recorder& recorder, LoadTime now) {
    recorder_ = &recorder;
    for (TimedWorker& worker : workers_) {
      BeginPair(worker, now);
    }
  }

  std::size_t unanswered() const { return waiting_.size(); }

 private:
  struct TimedWorker : PairWorker {
    LoadTime pair_from = {};
    LoadTime from = {};  // When the current operation began.
  };

  Status OnResponses(std::string_view& in, LoadTime now) override {
    while (!in.empty()) {
      if (waiting_.empty()) {
        return InternalError("the server sent a response that matches no request");
      }
      TimedWorker& worker = *waiting_.front();
      const std::optional<PairResponse> response = dialect_.TakeResponse(worker, in);
      if (!response.has_value()) {
        break;
      }
      if (response->kind == PairResponse::Kind::kFatal) {
        return *response->error;
      }
      waiting_.pop_front();
      HandleResponse(worker, *response, now);
    }
    return {};
  }

  void HandleResponse(TimedWorker& worker, const PairResponse& response, LoadTime now) {
    if (response.kind == PairResponse::Kind::kFailure) {
      recorder_->Failed(response.name, now);
      if (!recorder_->Over(now)) {
        Send(worker);
      }
      return;
    }
    if (response.kind == PairResponse::Kind::kRefusal) {
      recorder_->Refused(response.name, now);
    } else if (worker.releasing) {
      recorder_->Operation(Verb::kRelease, worker.from, now);
      recorder_->Pair(worker.pair_from, now);
    } else {
      recorder_->Operation(Verb::kAcquire, worker.from, now);
      worker.releasing = true;
      worker.from = now;
      Send(worker);
      return;
    }
    if (!recorder_->Over(now)) {
      BeginPair(worker, now);
    }
  }

  void BeginPair(TimedWorker& worker, LoadTime now) {
    ++worker.turn;
    worker.releasing = false;
    worker.pair_from = now;
    worker.from = now;
    Send(worker);
  }

  void Send(TimedWorker& worker) {
    if (worker.releasing) {
      dialect_.AppendRelease(worker, requests());
    } else {
      dialect_.AppendAcquire(worker, requests());
    }
    waiting_.push_back(&worker);
  }

  Dialect& dialect_;
  Recorder* recorder_ = nullptr;
  std::deque<TimedWorker> workers_;   // This is a deque, because waiting_ points into it.
  std::deque<TimedWorker*> waiting_;  // The workers that await a response, in order.
};

}  // namespace

Result<PairLoadResult> RunPairLoad(const PairLoadOptions& options, Dialect& dialect) {
  const Result<Dialer> dialer = Dialer::Create(options.tls);
  if (!dialer.ok()) {
    return dialer.error();
  }
  std::deque<PairConnection> connections;
  LoadLoop loop;
  for (int i = 0; i < options.connections; ++i) {
    const std::string& endpoint = options.endpoints[connections.size() % options.endpoints.size()];
    Result<ClientSocket> socket = dialer->Dial(endpoint, options.connect_timeout);
    if (!socket.ok()) {
      return socket.error();
    }
    PairConnection& connection = connections.emplace_back(std::move(*socket), dialect);
    for (int j = 0; j < options.outstanding; ++j) {
      connection.AddWorker(fmt::format("{}/{}", options.prefix, i * options.outstanding + j),
                           endpoint);
    }
    loop.Add(connection);
  }
  Recorder::Options times = options.recorder;
  times.begin = LoadClock::now();
  Recorder recorder(times);
  for (PairConnection& connection : connections) {
    connection.Begin(recorder, times.begin);
    if (Status sent = connection.SendRequests(loop); !sent.ok()) {
      return sent.error();
    }
  }
  const auto count_unanswered = [&connections] {
    std::uint64_t count = 0;
    for (const PairConnection& connection : connections) {
      count += connection.unanswered();
    }
    return count;
  };
  Result<LoadResult> load = loop.Run(recorder, [&] { return count_unanswered() == 0; });
  if (!load.ok()) {
    return load.error();
  }
  return PairLoadResult{std::move(*load), count_unanswered()};
}

}  // namespace holdfast::bench
