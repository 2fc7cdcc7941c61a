// Sends the takes of an agent's callers to central pools, many in one command. It keeps the rules
// R2, R5, R6 and D1 of docs/internals/protocols/quota-modes.md. It has no I/O and no clock, and is
// not thread-safe.
//
// Commands may overtake each other. While the service responds, a bucket's takes keep their order
// wherever a caller could tell: in a pipeline, among turns, and after a charge that has timed out.
//
// The owner calls Advance() after every other call and at NextWake(). It sends each command of the
// output exactly once, without retries, and reports its end by the command's deadline.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "agent/limiter/expiring_map.h"
#include "agent/limiter/refusal_cache.h"
#include "agent/limiter/service_health.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/central/messages.h"

namespace holdfast::agent {

struct CentralTakesOptions {
  // The commands that may be in flight to a nearby service. A distant one gets more commands, but
  // no more lines than these could carry.
  std::size_t commands_max = 2;
  // The lines of all takes that have not been completed. Further takes are refused.
  std::size_t waiting_lines_max = 16'384;
  std::size_t cached_refusals_max = 16'384;
  std::size_t endpoints = 1;  // The owner moves on to the next one after each failure.
};

class CentralTakes {
 public:
  // One caller's request, which is carried out entirely or not at all.
  struct Take {
    std::uint64_t id = 0;  // The owner chooses it. It must be unique among the pending takes.
    // There are 1 to core::kTakeGroupLinesMax lines. Their `group` is ignored.
    std::vector<core::TakeLine> lines{};
    // The last known definition of each line's pool. It supplies the timeout, and decides what
    // happens after it.
    std::vector<core::LimitSpec> specs{};
    BootTime deadline = BootTime::max();  // The caller's own deadline.
    std::uint64_t pipeline = 0;  // Unless it is 0, the takes with this number keep their order.
  };

  struct Command {
    std::uint64_t id = 0;
    std::vector<core::TakeLine> lines{};
    BootTime deadline{};  // When to give up the attempt.
    // A command without lines only finds out whether the service is back. This line, which changes
    // nothing, can be sent for it. The response is reported without results.
    std::optional<core::TakeLine> probe{};
  };

  enum class Outcome : std::uint8_t {
    kDecided,      // The service has decided.
    kCached,       // The service has recently refused one of the buckets.
    kUnavailable,  // No decision arrived in time. The tokens may have been spent.
    kOverloaded,   // Too many takes are waiting, here or at the service. Nothing was spent.
    kFailed,       // The service has rejected the take with `error`. Nothing was spent.
  };

  struct Completion {
    std::uint64_t id = 0;  // The take's id.
    Outcome outcome = Outcome::kDecided;
    // Whether the request may pass. For kUnavailable, that is so if all its pools allow it. For
    // kOverloaded and kFailed, all its pools must be in shadow mode.
    bool admitted = false;
    // One result for each line, for kDecided and kCached. For kCached, the results of the buckets
    // that have not refused are empty.
    std::vector<core::TakeResult> results{};
    Error error{};
  };

  struct Output {
    std::vector<Command> commands;
    std::vector<Completion> completions;  // Each take is completed exactly once.
    // The service has spent these lines, but their callers had already been refused.
    std::vector<core::TakeLine> admitted_too_late;
  };

  struct Counts {
    std::uint64_t commands = 0;
    std::uint64_t cached_refusals = 0;
    std::uint64_t dropped_charges = 0;  // Includes the charges whose outcome is unknown.
    std::uint64_t capped_charges = 0;
    std::uint64_t unavailable = 0;  // The takes with the outcome kUnavailable.
  };

  explicit CentralTakes(const CentralTakesOptions& options = {});

  void Submit(Take take, BootTime now);
  // Reports the response to a command, which has one result for each line. A second report about
  // the same command is ignored.
  void OnResponse(std::uint64_t command, std::vector<core::TakeResult> results, BootTime now);
  // Reports that a command has failed. The code must be kUnknownOutcome if it may have been carried
  // out. kUnavailable means that nothing was done, and its takes are then sent again.
  void OnFailure(std::uint64_t command, const Error& error, BootTime now);
  // Reports the response to any other call. The first one shows that the connection is ready.
  void OnOtherResponse(BootTime called_at, BootTime now);
  // Completes every pending take as if its timeout had expired.
  void ExpireAll();

  Output Advance(BootTime now);
  // Returns BootTime::max() if nothing is due.
  BootTime NextWake() const;

  const Counts& counts() const { return counts_; }
  std::size_t waiting_lines() const { return waiting_lines_; }
  bool is_reachable() const { return health_.is_reachable(); }
  // Whether the service is away, and a caller has had to do without it.
  bool is_outage() const { return is_outage_; }

  // Whether a line passes if the service has not decided it, for the reason `outcome` (R6).
  static bool Passes(core::TakeAction action, const core::LimitSpec& spec, Outcome outcome);

 private:
  using BucketSet = absl::flat_hash_set<std::size_t>;  // The hashes of buckets and orders.
  struct Pending {
    Take take;                           // Its deadline includes `timeout`.
    Duration timeout{};                  // That of its pools.
    BootTime times_out_at{};             // It ignores the caller's own deadline.
    std::uint64_t responses_before = 0;  // The value of `responses_` at its arrival.
    // The take's place in `queue_`, unless it is in flight.
    std::optional<std::list<std::uint64_t>::iterator> queued{};
    std::uint64_t command = 0;  // The id of the last command that has carried it.
  };
  // A take within a command. It is identified by a serial number, because the owner may use the id
  // of a take again while its command is still in flight.
  struct Group {
    std::uint64_t serial = 0;
    std::size_t lines = 0;
    bool is_refused_at_timeout = false;
  };
  struct InFlight {
    std::vector<Group> groups{};
    std::vector<core::TakeLine> lines{};
    BucketSet buckets{};
    std::vector<core::TakeLine> refunds{};  // Those of the commands that have ended meanwhile.
    BootTime sent_at{};
    BootTime deadline{};
    // Whether all takes name the same pools, so that a denial of permission concerns each of them.
    bool is_uniform = true;
    bool tests_permission = false;
  };

  void Complete(std::uint64_t serial, Completion completion);
  void Emit(const Take& take, Completion completion);
  std::optional<InFlight> EndCommand(std::uint64_t command);
  void ShedBacklog(const InFlight& answered, BootTime now);
  void Requeue(const InFlight& command);
  void CompleteAll(const InFlight& command, Outcome outcome, const Error& error);
  void OnPermissionDenied(const InFlight& command, const Error& error, BootTime now);
  void OnNoResponse(const InFlight& command, const Error& error, BootTime now);
  void RecordResponse();
  bool NeedsPermissionTest(const Take& take, BootTime now) const;
  std::uint64_t ChooseProbe(BootTime now) const;
  bool IsBlocked(const Take& take, const BucketSet& passed_over, bool overlaps) const;
  static bool IsHopeless(const Pending& pending, BootTime response_at);
  bool MayOverlap(BootTime now) const;
  Duration RoundTrip() const;
  std::size_t LinesInFlight() const;
  std::vector<std::uint64_t> ChooseTakes(bool overlaps, BootTime now);
  void Expire(std::uint64_t serial, BootTime now);
  void SendQueued(BootTime now);
  void SendProbe(BootTime now);
  void Send(const std::vector<std::uint64_t>& serials, BootTime now);

  const CentralTakesOptions options_;
  std::map<std::uint64_t, Pending> pending_;  // By serial number.
  std::set<std::pair<BootTime, std::uint64_t>> deadlines_;
  std::list<std::uint64_t> queue_;
  std::map<std::uint64_t, InFlight> in_flight_;  // By command id.
  std::size_t waiting_lines_ = 0;
  std::uint64_t last_serial_ = 0;
  std::uint64_t responses_ = 0;
  // So many takes wait for buckets in flight that the queue is not searched until a command ends.
  bool is_queue_blocked_ = false;

  std::deque<Duration> round_trips_;  // Those of the latest commands.
  BootTime measured_at_{};
  BootTime next_overlap_at_{};
  bool may_overlap_ = false;             // At the end of the last Advance().
  std::vector<std::uint64_t> hopeless_;  // Their responses would come too late, so they end unsent.

  // While the service is not reachable, a command may wait long for a connection. It therefore
  // carries only one take, and ends at its deadline.
  ServiceHealth health_;
  bool is_outage_ = false;
  core::TakeLine probe_;
  Duration longest_timeout_{};  // Of the takes since the last response.

  // The service denies a whole command if one pool is forbidden. For a while after that, takes
  // share a command only if they name the same pools, or pools that are known to be permitted.
  BootTime tests_permissions_until_{};
  ExpiringMap<bool> permitted_pools_;

  RefusalCache refusals_;

  Counts counts_;
  Output output_;
};

}  // namespace holdfast::agent
