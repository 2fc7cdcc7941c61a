// PairRunner: the workers of the locks bench. Each takes a lock, renews it as often as asked,
// releases it, and begins again when the schedule says so. Knows no gRPC: operations leave through
// links and come back as results. Used by the one thread that polls the completion queue.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <queue>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "holdfast/result.h"
#include "tools/bench/client_ids.h"
#include "tools/bench/grpc_link.h"
#include "tools/bench/locks_bench.h"
#include "tools/bench/schedule.h"
#include "tools/load/recorder.h"

namespace holdfast::v1 {
class AcquireResponse;
class CancelRequest;
class Problem;
class ReleaseResponse;
class RenewResponse;
}  // namespace holdfast::v1

namespace holdfast::bench {

class PairRunner final : public LinkOwner {
 public:
  // One link per worker, or one for all. `options`, `recorder` and `schedule` outlive the runner.
  PairRunner(const LocksBenchOptions& options, Recorder* recorder, Schedule* schedule);
  void AddWorkers(Link* link, int count);
  // Cancels use this link instead of that of their acquire, unless it is null.
  void SendCancelsOn(Link* link) { cancel_link_ = link; }

  // Begins what is due: new pairs, and operations whose pause after an error is over. Call after
  // every event, and at NextTurn() at the latest.
  void Turn(LoadTime now);
  std::optional<LoadTime> NextTurn() const;
  // After the end: every pair that was begun is through, so nothing is held any more but what was
  // abandoned.
  bool Drained() const { return Unanswered() == 0; }
  std::uint64_t Unanswered() const { return workers_.size() - idle_.size(); }
  // The service refused for good.
  const std::optional<Error>& fatal() const { return fatal_; }

  void FillOperation(std::uint64_t tag, v1::Operation& operation) override;
  void OnResult(const v1::OperationResult& result, LoadTime now) override;
  void OnLost(const Error& error, LoadTime now) override;
  void OnReopened(Link& link) override;

 private:
  enum class State { kIdle, kInFlight, kPausing };

  struct Worker {
    std::uint64_t number = 0;
    Link* link = nullptr;
    std::shared_ptr<ClientIds> ids;  // shared by the workers of a shared link
    State state = State::kIdle;
    Verb verb = Verb::kAcquire;
    LoadTime pair_from;
    LoadTime from;  // of the operation
    std::uint64_t turns = 0;
    std::uint64_t resource_number = 0;
    std::string resource;
    std::string lease_id;
    std::uint64_t sequence = 0;
    int renewals_left = 0;
    // What the last cancel is about: it may leave when the worker is in its next pair already.
    std::string cancelled_resource;
    std::uint64_t cancelled_sequence = 0;
  };
  struct Patience {
    LoadTime until;
    std::uint64_t worker = 0;
    std::uint64_t sequence = 0;  // of the acquire
  };

  using Pause = std::pair<LoadTime, std::uint64_t>;  // Its end, and the worker.

  void AddWorker(Link* link, std::shared_ptr<ClientIds> ids);
  bool UsesFreeList() const;
  std::uint64_t TakeFreeResource();
  void Begin(Worker& worker, LoadTime now);
  void Next(Worker& worker, Verb verb, LoadTime now);
  // Sends the next or repeated operation of a pair that has begun.
  void Resume(Worker& worker);
  void GoIdle(Worker& worker, LoadTime now);
  void Leave(Worker& worker, LoadTime now);
  void CancelImpatient(LoadTime now);
  void FillCancel(const Worker& worker, v1::CancelRequest& request) const;
  bool Drawn(double share);
  std::uint64_t ChooseResource(Worker& worker);
  void OnAcquire(Worker& worker, const v1::AcquireResponse& response, LoadTime now);
  void OnRenew(Worker& worker, const v1::RenewResponse& response, LoadTime now);
  void OnRelease(Worker& worker, const v1::ReleaseResponse& response, LoadTime now);
  void OnProblem(Worker& worker, const v1::Problem& problem, LoadTime now);

  const LocksBenchOptions& options_;
  Recorder* const recorder_;
  Schedule* const schedule_;
  std::uint64_t resources_ = 0;
  std::mt19937_64 random_;
  std::vector<Worker> workers_;
  std::vector<std::uint64_t> idle_;
  std::priority_queue<Pause, std::vector<Pause>, std::greater<>> pausing_;
  Link* cancel_link_ = nullptr;
  // In an unbounded load, the next new worker shares the link of this one.
  std::size_t next_shared_ = 0;
  // Such a load has no fixed shares of the resources. It uses each once, and then the one that has
  // been free for the longest time.
  std::uint64_t used_resources_ = 0;
  std::deque<std::uint64_t> free_resources_;
  std::deque<Patience> patience_;  // by time
  std::optional<Error> fatal_;
};

}  // namespace holdfast::bench
