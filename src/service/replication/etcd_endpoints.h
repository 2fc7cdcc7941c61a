// Decides which of the configured etcd endpoints gets each call, and which responses to believe.
//
// An address can lead to something other than a member of our etcd: a reinstalled and empty one,
// another cluster, or a member that was restored on its own. So nothing is sent until the endpoints
// have been compared, and such an endpoint is then skipped. Only if most endpoints have changed do
// their responses reach the caller, who then knows that etcd itself was replaced or restored.
//
// A damaged value is likewise read from the next endpoint, and reaches the caller only if all
// members have it.
//
// It does no I/O and is not thread-safe. The gRPC client and the simulator both use it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "service/replication/etcd_damage.h"
#include "service/replication/etcd_layout.h"
#include "service/replication/etcd_wire.h"

namespace holdfast::journal::etcd {

class EndpointSet {
 public:
  struct Options {
    std::vector<std::string> addresses;
    std::string prefix;  // The prefix of our keys, with its final slash.
    // Whether this is the global tier, whose members are in several sites. It has no log, and calls
    // prefer the nearest member to the leader.
    bool wide_area = false;
    KnownLog known_log = {};
    std::size_t first = 0;
  };

  // Identifies a call between its start and its end.
  struct Ticket {
    std::size_t endpoint = 0;
    std::uint64_t number = 0;
    Revision revision_min = 0;  // Any member of our etcd responds with at least this revision.
    ExpectedKeys expected = {};
  };

  // Silent endpoints get this much time before a decision is made without them.
  static constexpr Duration kComparisonTimeout = Seconds(3);

  EndpointSet(Options options, BootTime now);

  // Whether calls may be sent. Until then, only probes may, and WhyUndecided says what is missing.
  bool decided() const { return cluster_id_ != 0 || states_.size() == 1; }
  Failure WhyUndecided() const;
  std::size_t current() const { return current_; }

  Ticket BeginCall(const Txn& txn = {});
  // Replaces a response that must not be believed by a failure.
  void EndCall(const Ticket& ticket, Answer& answer, BootTime now);

  // Each health check sends this read to every endpoint.
  Txn ProbeRequest() const;
  Ticket BeginProbe(std::size_t endpoint);
  void EndProbe(const Ticket& ticket, Answer answer, BootTime now);
  // It then reads the next part of the log from each endpoint for which this returns a request, so
  // that damage is found before a node needs the entry. A failure of that read is ignored.
  std::optional<Txn> ScanRequest(std::size_t endpoint) const;
  void EndScan(std::size_t endpoint, const Txn& request, const Answer& answer);
  // Marks the endpoints that are skipped, and clears what they said about themselves. It also moves
  // to a better endpoint, for which `latencies` has the duration of each status request.
  void EndHealthCheck(std::vector<EndpointHealth>& health, const std::vector<Duration>& latencies);

  bool IsOurCluster(std::uint64_t cluster_id) const {
    return cluster_id_ == 0 || cluster_id == cluster_id_;
  }
  void OnWatchEnded(std::size_t endpoint) { MoveAwayFrom(endpoint); }

 private:
  enum class Contents : std::uint8_t { kNothing, kData, kOwnLog };
  enum class Fault : std::uint8_t { kNone, kWentBack, kCorrupt };

  struct State {
    bool tried = false;
    bool responds = false;
    std::uint64_t cluster_id = 0;
    Contents contents = Contents::kNothing;
    Fault fault = Fault::kNone;
    bool has_unsafe_version = false;
    bool failed_since_check = false;
    std::uint64_t last_answered = 0;  // The number of the newest call with a result.
    std::string last_error;
    std::uint64_t member_id = 0;
    std::string suspect_key;  // The last one that this member has lacked or returned damaged.
    std::string damaged_key;  // A suspect key that another member has returned intact.
  };

  Contents ContentsOf(const TxnResult& probe) const;
  void OnFailure(const Ticket& ticket, Failure& failure);
  // Returns false if the result must not be believed.
  bool OnResult(const Ticket& ticket, const TxnResult& result, BootTime now);
  // Returns false if the result is damaged, and another member may have an intact one.
  bool CheckValues(std::size_t endpoint, const TxnResult& result, const ExpectedKeys& expected);
  void ConfirmSuspects(const TxnResult& intact);
  bool MostHave(Fault fault) const;
  std::uint64_t ChooseCluster(BootTime now) const;
  void Reconsider(BootTime now);

  bool IsForeign(const State& state) const;
  bool IsUsable(std::size_t endpoint) const;
  std::string WhySkipped(const State& state) const;
  void MoveAwayFrom(std::size_t endpoint);
  void PreferLeader(const std::vector<EndpointHealth>& health,
                    const std::vector<Duration>& latencies);
  void PreferNearest(const std::vector<EndpointHealth>& health,
                     const std::vector<Duration>& latencies);

  Options options_;
  Layout layout_;
  std::vector<State> states_;
  std::size_t current_;
  std::size_t nearest_ = 0;
  std::size_t detours_ = 0;
  std::uint64_t leader_term_ = 0;
  std::uint64_t calls_ = 0;
  // The first entries that this health check and the next one read.
  std::uint64_t scan_from_ = 1;
  std::uint64_t next_scan_from_ = 1;
  bool repeats_scan_ = false;  // The other members have yet to be asked for a new suspect key.
  std::set<std::string> damaged_everywhere_;  // These keys were committed as they are.

  std::uint64_t cluster_id_ = 0;  // That of our etcd, or 0 before the first decision.
  BootTime cluster_seen_at_;      // Its last response, or else the start.
  Revision revision_ = 0;         // The highest one that it has reported.
  // Calls up to this number began before etcd as a whole was replaced or went back.
  std::uint64_t outdated_calls_ = 0;
};

}  // namespace holdfast::journal::etcd
