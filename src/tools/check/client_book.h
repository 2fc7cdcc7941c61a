// What a history of clients says about each lease, request id and session, put together for the
// rules of client_history.h.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/time.h"
#include "tools/check/client_history.h"

namespace holdfast::check {

inline constexpr std::size_t kNoPlace = static_cast<std::size_t>(-1);

struct LeaseEntry {
  std::string id;
  std::string session;
  core::Token token = 0;
  std::size_t resource = 0;
  std::size_t grant_op = 0;  // the first answer that has it
  BootTime invoked{};        // the first time that its request was asked
  BootTime answered{};
  BootTime promised{};        // that it lasts to here, whatever the clocks do
  BootTime promised_plain{};  // as the client counts
  std::size_t promise_op = 0;
  // When somebody may have ended it before: releases, closed sessions, cancels, breaks. max(): none
  BootTime may_end = BootTime::max();
  BootTime release_asked = BootTime::max();  // the first release that may have been done
  BootTime released = BootTime::max();       // the first answer that says so
  BootTime proven_until{};                   // it was still current at some moment after this one
  std::size_t proven_op = 0;
  BootTime confirmed = BootTime::max();  // not provisional from here on
  std::vector<std::size_t> ops;          // that name it, but for the grant
  std::optional<core::SharedHold> hold;  // It is empty for an exclusive lease.
  // Like `promised`, but only of promises that each arrived before the previous one had ended. A
  // restore can bring back a lease that had expired, so a later promise says nothing about the gap.
  BootTime unbroken{};
  std::size_t unbroken_op = 0;
  std::size_t renewal_op = kNoPlace;  // The last renewal that succeeded.
  bool expired = false;               // A response said that it ended as EXPIRED.
  // Of the later leases that cannot exist beside this one, the one whose grant was received first.
  std::size_t successor = kNoPlace;

  BootTime SurelyUntil() const { return promised < may_end ? promised : may_end; }
};

struct RequestEntry {
  std::size_t resource = 0;       // of an acquire
  std::vector<std::size_t> asks;  // acquires, or openings of a session, in order of `invoked`
  std::vector<std::size_t> cancels;
  std::vector<std::size_t> seen_waiting;  // These are in order of `invoked`.
  std::size_t lease = kNoPlace;
  bool of_session = false;
};

struct SessionEntry {
  std::string id;
  BootTime answered{};
  BootTime promised{};
  BootTime may_end = BootTime::max();
  std::vector<std::size_t> ops;     // opening, keepalives, closings, in order of `invoked`
  std::vector<std::size_t> leases;  // that hang on it
};

struct ResourceEntry {
  std::string name_space;
  std::string name;
  std::vector<std::size_t> leases;  // in order of tokens
  std::vector<std::size_t> requests;
  std::vector<std::size_t> writes;   // in order of `invoked`
  std::vector<std::size_t> leaders;  // queries and observations, in order of `invoked`
  bool has_shared = false;           // It was requested or granted in shared mode.
};

// Refers to the history, which must outlive it.
class ClientBook {
 public:
  ClientBook(const std::vector<ClientOp>& history, const ClientCheckOptions& options);

  const std::vector<ClientOp>& history() const { return history_; }
  const ClientCheckOptions& options() const { return options_; }
  const std::vector<LeaseEntry>& leases() const { return leases_; }
  const std::vector<RequestEntry>& requests() const { return requests_; }
  const std::vector<SessionEntry>& sessions() const { return sessions_; }
  const std::vector<ResourceEntry>& resources() const { return resources_; }
  // Ops of one hold or session that are kHoldState or kSessionState, in order.
  const std::map<std::pair<std::string, std::string>, std::vector<std::size_t>>& states() const {
    return states_;
  }
  const LeaseEntry* FindLease(const ClientOp& op) const;
  const LeaseEntry* SuccessorOf(const LeaseEntry& lease) const {
    return lease.successor == kNoPlace ? nullptr : &leases_[lease.successor];
  }

  static BootTime SentAt(const ClientOp& op) { return op.sent.value_or(op.invoked); }
  // Returns how long a time of the service lasts at least on the clock of the history.
  Duration Sure(Duration remaining) const;

 private:
  using Key = std::pair<std::string, std::string>;

  void AddOp(std::size_t number);
  void AddAcquire(std::size_t number);
  void AddGrant(std::size_t number, std::size_t request);
  void AddToLease(std::size_t number);
  void AddToRequest(std::size_t number);
  void AddToSession(std::size_t number);
  void EndBySession(const SessionEntry& session);
  void EndByCancel(const RequestEntry& request);
  void PromiseBySession(const SessionEntry& session);
  void JoinLeasesToSessions();
  void Promise(LeaseEntry& lease, std::size_t number);
  void FindSuccessors(const ResourceEntry& resource);
  std::size_t ResourceOf(const ClientOp& op);

  const std::vector<ClientOp>& history_;
  const ClientCheckOptions& options_;
  std::vector<LeaseEntry> leases_;
  std::vector<RequestEntry> requests_;
  std::vector<SessionEntry> sessions_;
  std::vector<ResourceEntry> resources_;
  std::map<Key, std::size_t> resource_at_;
  std::map<std::pair<std::size_t, std::string>, std::size_t> lease_at_;  // by resource and id
  std::map<std::pair<std::string, std::string>, std::size_t> request_at_;
  std::map<Key, std::size_t> session_at_;
  std::map<Key, std::vector<std::size_t>> states_;
  std::map<std::size_t, BootTime> broken_;  // by resource: the first break that may have been done
};

}  // namespace holdfast::check
