// The transactional outbox: the events that commits have stored. Only this file and outbox.cc know
// how an event's delivery state is stored; relay.h decides when events are sent.
//
// With one destination, the event's own record holds that state. With several, the event is
// distributed: each destination gets a delivery record, which is deleted once it is acknowledged.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "orders/core/audit_log.h"
#include "orders/core/open_index.h"
#include "orders/core/retry_context.h"
#include "orders/core/sink.h"

namespace holdfast::orders {

// The attributes of an unsent event that hold its last error and its number of failed deliveries.
inline constexpr const char* kLastError = "error";
inline constexpr const char* kFailedAttempts = "attempts";

// A backup of DynamoDB may hold only a part of a transaction that ran within this time of it.
inline constexpr Duration kPartialBackupWindow = Seconds(60);

// Identifies a stored event. The events of an order are numbered from 1 without gaps.
struct EventRef {
  std::string order = {};
  std::int64_t seq = 0;

  // Returns the name of the event in messages.
  std::string name() const { return order + '/' + std::to_string(seq); }
};

// kRefused means that the event awaits manual review. kDistributed means that delivery records may
// exist for it. Only a destination's outbox reports kUndistributed, for an event whose delivery
// record is still to come.
enum class EventState { kMissing, kUnsent, kRefused, kSent, kDistributed, kUndistributed };

struct StoredEvent {
  EventState state = EventState::kMissing;
  // The remaining members are set only for an unsent or refused event.
  std::int64_t attempts = 0;  // The number of failed deliveries.
  WallTime due = {};          // The time of the commit, or of the last replay.
  std::string damage = {};    // Why the record cannot be read. If set, `outgoing` is empty.
  OutgoingEvent outgoing = {};
  std::optional<std::string> follows = {};  // The attribute kFollows.
};

// The delivery records of one destination or, if its name is empty, the events themselves.
class Outbox {
 public:
  Outbox(std::string region, const std::string& destination, StoreClient& store);

  // Returns up to `limit` events that were stored by `until` and are in `state`, which is kUnsent
  // or kRefused. Each call continues where the last one for that state stopped. The result may be
  // out of date.
  Task<Result<std::vector<EventRef>>> FindDue(EventState state, WallTime until, std::size_t limit);
  // Reads an event consistently. `is_last` says that no later event of its order depends on the
  // result, which saves a read.
  Task<Result<StoredEvent>> Load(const EventRef& event, bool is_last);

  // These return whether the change is known to be stored. None of them reopens a sent event.
  Task<bool> MarkSent(const EventRef& event, const StoredEvent& stored);
  // Marks an event as sent and gives each of `destinations` a delivery record, in one transaction.
  Task<bool> Distribute(const EventRef& event, const StoredEvent& stored,
                        const std::set<std::string>& destinations);
  // Stores the number of failed deliveries and the error of the last one.
  Task<bool> RecordFailure(const EventRef& event, std::int64_t attempts, const std::string& error);
  // Moves an event to the list for manual review.
  Task<bool> MarkRefused(const EventRef& event, const std::string& why);

 private:
  Key KeyOf(const EventRef& event) const;
  Task<Result<StoredEvent>> LoadEntry(RetryContext& retry, const EventRef& event, Record record);
  Task<Result<bool>> RemoveIfUndone(RetryContext& retry, const EventRef& event,
                                    const Record& record);
  Write SentWrite(const EventRef& event, const StoredEvent& stored) const;
  Task<bool> Update(StoreRequest write);

  const std::string region_;
  const std::string prefix_;
  StoreClient& store_;
  OpenIndexCursor unsent_;
  OpenIndexCursor refused_;
};

// Returns the write that makes an event unsent for one destination, or for all if `destination` is
// empty. `operation` is the id of the event's ledger entry.
Write ReopenWrite(const std::string& destination, const EventRef& event,
                  const std::string& operation, WallTime due, const Seal& seal);

// Makes the events of the last minute of distributions unsent again. DynamoDB may have restored an
// event's mark without the delivery records of the same transaction.
Task<Status> ReopenLastDistributed(StoreClient& store);

// Carries out an operator's decision to send the refused events of `order` again, to `destination`
// or else to all that have refused them. Returns their number.
Task<Result<std::int64_t>> ResendEvents(StoreClient& store, AuditLog& audit,
                                        const std::string& order, const std::string& operator_name,
                                        const std::string& why, std::string destination = {});

}  // namespace holdfast::orders
