// What operators use to look at a service: searches across namespaces, alarms, and the history of a
// cluster's leaders. proto/holdfast/v1/inspection.proto explains the filters and who sees what.
//
// The node that is asked responds from its own state, which may lag behind, so do not use these
// results to decide who owns a lock. An agent responds with kUnsupported.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "holdfast/run_once.h"
#include "holdfast/time.h"
#include "holdfast/types.h"

namespace holdfast::client {

struct DetailedDescription {
  DescribeResult lock;
  std::optional<ProcessInfo> holder_process;
  std::string break_reason = {};  // Why the lease is being ended, while the holder is `revoking`.
  std::optional<RunRecord> last_success = std::nullopt;  // Of a job that runs once.
};

// The caller's identity and rights.
struct CallerInfo {
  struct Right {
    std::string prefix;
    bool may_lock = false;  // If this is false, the caller may only read.
  };
  std::string principal;
  std::string role;                     // "reader", "user" or "admin"
  std::vector<std::string> namespaces;  // Empty means all.
  std::vector<Right> allow;             // Empty means all locks and pools.
};

// What all searches have in common.
struct Search {
  std::string namespace_name = {};  // Empty means all that the caller may use.
  std::uint32_t page_size = 0;      // 0 means 100, and the maximum is 1000.
  std::string page_token = {};      // Empty for the first page.
};

// A page may be short, or even empty, although more follow. The last one has no token.
template <typename Row>
struct SearchPage {
  std::vector<Row> rows;
  std::string next_page_token;
};

enum class LockOrder {
  kName,         // Lists the locks that are held, waited for or in lock-delay.
  kAge,          // Lists the held locks, the oldest first.
  kQueueLength,  // Lists the locks with waiters, the longest queue first.
};

struct LockSearch : Search {
  std::string prefix = {};
  std::string owner = {};  // A part of the holder's owner.
  std::string host = {};   // The host of the holder's agent.
  LockOrder order = LockOrder::kName;
  bool elections = false;            // Only locks whose holder has proclaimed a value.
  std::uint64_t session_number = 0;  // Only the locks of this session. It needs the order kAge.
  // Words that occur in the name, the holder or a waiter, in any letter case.
  std::string contains = {};
};

struct FoundLock {
  std::string namespace_name;
  ListItem lock;
  std::string value;
  std::optional<ProcessInfo> holder_process;
  // Whether `contains` was applied.
  bool matched = false;
  // The first waiter with the words of `contains` that the name and the holder lack.
  std::optional<Waiter> matching_waiter = {};
};

struct FoundWait {
  std::string namespace_name;
  std::string resource;
  Waiter waiter;
  std::optional<ProcessInfo> process;
  std::string holder_owner;  // Empty while nobody holds the lock.
  std::uint32_t queue_length = 0;
  std::optional<LockSharing> sharing = std::nullopt;  // With it, `holder_owner` is the oldest.
};

struct SessionSearch : Search {
  std::string owner = {};       // A part of the owner.
  bool agents = false;          // Only the shared sessions of agents.
  std::string session_fp = {};  // Only the session with this fingerprint.
};

struct FoundSession {
  std::string namespace_name;
  std::uint64_t session_number = 0;  // It identifies the session in a search, and grants no rights.
  std::string session_fp;
  std::string owner;
  std::string principal;
  Duration ttl{};
  Duration remaining{};
  std::uint32_t holds = 0;
  std::uint32_t waits = 0;
};

// The beginning of one epoch of a cluster.
struct LeaderChange {
  std::uint64_t epoch = 0;
  WallTime at{};
  std::string cause;  // Such as "LEADER_SILENT" or "STEP_DOWN".
  std::string from;
  std::string to;
  std::string principal;  // For a step-down: who asked for it, and why.
  std::string reason;
};

// Something about a node or its cluster that needs attention.
struct Alarm {
  std::string code;  // It is stable, such as "NODE_DOWN".
  std::string subject;
  std::string message;
  std::string next_step;
};

struct StatusWithAlarms {
  DetailedStatus detailed;
  std::vector<Alarm> alarms;
};

}  // namespace holdfast::client
