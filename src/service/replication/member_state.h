// What a Member knows while it is at something: one struct for each role or activity, so that its
// end is one assignment and nothing of it can be left behind. What outlives a role says why.
//
// Plain data; what is done with it is in member*.cc.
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
#include "service/replication/trim_plan.h"

namespace holdfast::engine {

namespace etcd = journal::etcd;

using CallId = std::uint64_t;
using EtcdWatchId = std::uint64_t;

// The main lane: one call at a time, sent again until it is answered.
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
  CallId call = 0;  // on its way; 0: it is sent again at retry_at
  BootTime began_at{};
  BootTime retry_at{};
  int tries = 0;
  Duration backoff{};
};

// The lane of what can wait. All but the beat are a leader's.
enum class Chore : std::uint8_t {
  kNone,
  kBeat,
  kVerifyTrim,
  kTrimRecord,
  kFindTrimmed,
  kDeleteTrimmed
};

struct SideLane {
  Chore chore = Chore::kNone;
  CallId call = 0;
  etcd::Revision seen_before = 0;
};

struct Joining {
  bool fetches_snapshot = false;
  BootTime not_before{};
};

// This node's try to lead, until it is won or lost.
struct Bid {
  etcd::EpochRecord mine;
  etcd::Takeover takeover;
};

// A batch on its way into the log, entry by entry.
struct BatchInFlight {
  const std::vector<journal::Entry>* entries = nullptr;  // of the engine
  etcd::Follower before;  // where the log is known to be if the batch does not get there
  std::size_t next = 0;

  const journal::Entry& entry() const { return (*entries)[next]; }
};

struct Leading {
  Leading(std::unique_ptr<core::Machine> machine, const journal::Position& last,
          const EngineOptions& options, BootTime now)
      : engine(std::move(machine), last, options, std::nullopt), last_batch_at(now) {}

  Engine engine;
  std::optional<etcd::Appender> appender;  // always there; a new one when a batch is given up
  std::optional<BatchInFlight> batch;
  BootTime last_batch_at;
  std::size_t last_batch_bytes = 0;
  std::uint64_t reserving = 0;  // the floor of tokens that is asked for
  std::optional<TrimPlan> trim_plan;
  bool stepping_down = false;
};

// How requests come and how long a commit takes, which says how long a batch waits for more of
// them. Outlives a leadership: who leads again soon has the same clients and the same etcd. Only
// hints: what is out of date costs milliseconds.
struct Rhythm {
  std::size_t last_answered = 0;  // requests that the last batch answered
  bool counts_queued = false;
  std::size_t queued_when_answered = 0;  // that came while that batch was on its way
  Duration commit_time{};                // of late, smoothed
  BootTime first_queued_at{};            // of what waits for the next batch; zero: nothing does
  std::size_t missing = 0;               // requests that the next batch waits for
};

// Since an entry of the leader came. Outlives a change of role: to join the log is no sign of the
// leader's life.
struct LeaderSilence {
  BootTime heard_at{};   // or when this node became a standby
  int slow_answers = 0;  // of etcd
  int failed_probes = 0;
};

// Keeps nodes from deposing each other for ever, so it outlives the roles that they change.
struct TakeoverPace {
  BootTime not_before{};
  std::deque<BootTime> seen;  // of late, hand-overs left out
  bool held_back = false;     // the silence that lasts is counted
};

// The records in etcd as this node knows them, in any role.
struct KnownRecords {
  etcd::EpochRecord epoch;
  etcd::Revision epoch_revision = 0;
  etcd::TrimRecord trim;
  etcd::Revision trim_revision = 0;
  etcd::FloorRecord floor;
  etcd::Revision floor_revision = 0;
  etcd::Revision cluster_revision = 0;  // of the record that names the log; 0: there is none
};

// How many entries are asked for at once. Outlives the lists: etcd is as slow for the next one.
struct ListLimit {
  static constexpr std::int64_t kUsual = 64;  // of up to 1 MiB each
  std::int64_t next = kUsual;
  std::int64_t sent = 0;  // of the last list
};

// Telling all nodes that nobody may go on with this log: the one thing that a failed node still
// does.
struct LogStop {
  std::string why;  // empty: it does not, or it is done
  CallId call = 0;
  BootTime again_at{};
};

// Of etcd's own log with what the epoch record says of it. Once in the life of a process it must be
// done before this node may take over.
struct Comparison {
  bool done = false;
  int tries = 0;
  std::optional<std::int64_t> spare_entries;  // the fewest that etcd has said
};

struct Beats {
  BootTime next_at{};
  std::uint64_t count = 0;
};

// Standbys and leaders make them, and what is on the disk stays there.
struct Snapshots {
  std::uint64_t index = 0;  // of the last one
  Id128 hash{};
  std::uint64_t bytes_since = 0;        // of log
  std::uint64_t covered_by_others = 0;  // the log below it is in those of enough other nodes
  bool saving = false;
  bool made_one = false;  // in this life
};

// How the members of etcd are.
struct StoreState {
  std::vector<etcd::EndpointHealth> endpoints;
  std::uint64_t quota_bytes = 0;  // as etcd says, else as configured
  bool full = false;
  bool file_large = false;
};

// The look at them that is on its way, or was the last.
struct StoreCheck {
  bool running = false;
  BootTime at{};          // the next one
  bool compares = false;  // with the epoch record, which was known when it began:
  etcd::Revision revision_wanted = 0;
  std::int64_t spare_wanted = etcd::kNoSpareEntries;
};

// Since the process began.
struct MemberCounters {
  std::uint64_t takeovers = 0;
  std::uint64_t takeovers_held_back = 0;
  std::uint64_t appends = 0;
  std::uint64_t appended_bytes = 0;
  std::uint64_t unknown_appends = 0;
  std::uint64_t relists = 0;
};

}  // namespace holdfast::engine
