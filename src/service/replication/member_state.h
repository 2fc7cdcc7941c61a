// The state of a Member, with one struct for each role or activity. Ending an activity is then one
// assignment, and nothing of it can be left behind. A struct that outlives a role says why.
//
// These are plain data. The logic is in member*.cc.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/engine/engine.h"
#include "service/replication/etcd_append.h"
#include "service/replication/etcd_layout.h"
#include "service/replication/etcd_wire.h"
#include "service/replication/identity_gate.h"

namespace holdfast::engine {

namespace etcd = journal::etcd;

using CallId = std::uint64_t;
using EtcdWatchId = std::uint64_t;

// The steps of the main lane, which has one transaction at a time and repeats it until etcd
// responds.
enum class Step : std::uint8_t {
  kNone,
  kReadRecords,
  kBootstrap,
  kList,
  kProbe,
  kTakeover,
  kTail,
  kReserve,
  kAppend,
  kHandOver
};

struct MainLane {
  Step step = Step::kNone;
  CallId call = 0;  // The call in flight. If it is 0, the call is retried at retry_at.
  BootTime began_at{};
  BootTime retry_at{};
  int tries = 0;
  Duration backoff{};
  // The rest is only for an append. A result of one of its earlier sends also ends the step.
  std::vector<CallId> earlier_sends = {};
  std::vector<CallId> pings = {};  // These were sent since the last send of the append.
  BootTime ping_at{};
};

// The calls of the background lane. Only a leader trims.
enum class Chore : std::uint8_t { kNone, kBeat, kCheckCompaction, kTrim };

struct SideLane {
  Chore chore = Chore::kNone;
  CallId call = 0;
  etcd::Revision seen_before = 0;
  bool writes = false;
};

struct Joining {
  bool fetches_snapshot = false;
  BootTime not_before{};
};

// This node's attempt to become the leader, until it is won or lost.
struct Bid {
  etcd::EpochRecord mine;
  etcd::Takeover takeover;
};

// A batch that is being appended to the log, entry by entry.
struct BatchInFlight {
  const std::vector<journal::Entry>* entries = nullptr;  // The engine owns them.
  etcd::Follower before;  // The position of the log if the batch is not appended.
  std::size_t next = 0;

  const journal::Entry& entry() const { return (*entries)[next]; }
};

struct Leading {
  Leading(std::unique_ptr<core::Machine> machine, const journal::Position& last,
          const EngineOptions& options, BootTime now)
      : engine(std::move(machine), last, options, std::nullopt), last_batch_at(now) {}

  Engine engine;
  IdentityGate identity_gate{engine.machine().identities_revision()};
  // It is always set, and is replaced when a batch is abandoned.
  std::optional<etcd::Appender> appender;
  std::optional<BatchInFlight> batch;
  BootTime last_batch_at;
  std::size_t last_batch_bytes = 0;
  std::uint64_t reserving = 0;  // The token floor that is being reserved.
  bool stepping_down = false;
  etcd::ChangeCause hand_over;  // Why it steps down.
};

// How requests arrive and how long a commit takes. This decides how long a batch waits for more
// requests. It outlives a leadership, because a node that soon leads again has the same clients and
// the same etcd. The values are only hints: a stale one costs milliseconds.
struct Rhythm {
  std::size_t last_answered = 0;  // The requests that the last batch answered.
  // The deferrable commands in that batch do not count, because their clients will not send again
  // soon.
  std::size_t deferrable = 0;
  bool counts_queued = false;
  // The requests that arrived while that batch was in flight.
  std::size_t queued_when_answered = 0;
  Duration commit_time{};      // A moving average.
  BootTime first_queued_at{};  // When the oldest waiting request arrived, or zero if none waits.
  std::size_t missing = 0;     // The requests that the next batch waits for.
};

// The time since the last entry of the leader. It outlives a change of role, because rejoining the
// log does not show that the leader is alive.
struct LeaderSilence {
  BootTime heard_at{};   // The last entry, or the time at which this node became a standby.
  int slow_answers = 0;  // Slow responses of etcd.
  int failed_probes = 0;
  // The first probe that fails is repeated at once, up to this many more times. A repetition that
  // fails does not count in `failed_probes`.
  int repetitions_left = 0;
};

// Keeps nodes from deposing each other forever, so it outlives changes of role.
struct TakeoverPace {
  BootTime not_before{};
  std::deque<BootTime> seen;  // Recent takeovers, without planned hand-overs.
  bool held_back = false;     // Whether the current silence has been counted.
};

// The records in etcd as this node knows them, in any role.
struct KnownRecords {
  etcd::EpochRecord epoch;
  etcd::Revision epoch_revision = 0;
  etcd::FloorRecord floor;
  etcd::Revision floor_revision = 0;
  // The revision of the cluster record, or 0 if there is none.
  etcd::Revision cluster_revision = 0;
};

// How many entries are requested at once. It outlives a list, because etcd will be as slow for the
// next one.
struct ListLimit {
  static constexpr std::int64_t kUsual = 64;  // An entry has up to 1 MiB.
  std::int64_t next = kUsual;
  std::int64_t sent = 0;  // The limit of the last list.
};

// The attempt to tell all nodes that this log must not be continued. It is the only thing that a
// failed node still does.
struct LogStop {
  std::string why;  // It is empty if no stop is in progress.
  CallId call = 0;
  BootTime again_at{};
};

struct Beats {
  BootTime next_at{};
  std::uint64_t count = 0;
  // Where the log began when the last one was sent. A later trim may rely on newer node records.
  std::uint64_t first_index = 1;
};

// These count from the start of the process.
struct MemberCounters {
  std::uint64_t takeovers = 0;
  std::uint64_t takeovers_held_back = 0;
  std::uint64_t appends = 0;
  std::uint64_t appended_bytes = 0;
  std::uint64_t unknown_appends = 0;
  std::uint64_t relists = 0;
};

}  // namespace holdfast::engine
