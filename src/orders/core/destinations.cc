// Reads and changes the record of the destinations.
#include "orders/core/destinations.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/base/text.h"
#include "orders/core/json.h"
#include "orders/core/records.h"
#include "orders/core/recovery.h"

namespace holdfast::orders {
namespace {

constexpr char kNameEnd = ':';
constexpr std::size_t kDestinationBytesMax = 32;
// One transaction writes the event and a record for each destination.
constexpr std::size_t kRegisteredMax = kActionsMax - 1;
// An order's events are distributed to the names that were read at the poll before.
constexpr Duration kDistributionSettles = Seconds(2);

std::set<std::string> ParseNames(std::string_view text) {
  std::set<std::string> names;
  while (!text.empty()) {
    const std::string_view name = CutAt(text, ' ');
    if (IsDestinationName(name) && names.size() < kRegisteredMax) {
      names.emplace(name);
    }
  }
  return names;
}

// The condition on the revision keeps a delayed copy from undoing a later change.
Write DestinationsWrite(const Destinations& after) {
  Write write{.key = DestinationsKey(),
              .replace = true,
              .conditions = {NumberIs("revision", after.revision - 1)}};
  SetUnlessEmpty(write.set, "registered", fmt::format("{}", fmt::join(after.registered, " ")));
  SetUnlessEmpty(write.set, "stopped", fmt::format("{}", fmt::join(after.stopped, " ")));
  write.set.Set("revision", values::Number(after.revision));
  return write;
}

Task<Status> AuditAndChange(StoreClient& store, AuditLog& audit, const char* action,
                            const DestinationDecision& decision, const DestinationsChange& change) {
  const AuditRow row{
      .by = decision.by, .decision = action, .why = decision.name + ": " + decision.why};
  const Status audited = co_await audit.Append(kStoreAuditKey, row);
  if (!audited.ok()) {
    co_return audited;
  }
  const Result<Destinations> changed = co_await ChangeDestinations(store, change);
  if (!changed.ok()) {
    co_return changed.error();
  }
  log::Warning("decided decision={} by={} why={}", action, Quoted(row.by), Quoted(row.why));
  co_return Status();
}

}  // namespace

bool IsDestinationName(std::string_view name) {
  return !name.empty() && name.size() <= kDestinationBytesMax && name.front() >= 'a' &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-") == std::string_view::npos;
}

std::string DeliveryPrefix(const std::string& destination) {
  return destination.empty() ? "" : destination + kNameEnd;
}

std::string DestinationOf(const std::string& key_or_lane) {
  const std::size_t end = key_or_lane.find(kNameEnd);
  return end == std::string::npos ? "" : key_or_lane.substr(0, end);
}

std::vector<std::string> DeliveryLanes(const Seal& seal, const std::string& destination) {
  std::vector<std::string> lanes = seal.Lanes();
  for (std::string& lane : lanes) {
    lane.insert(0, DeliveryPrefix(destination));
  }
  return lanes;
}

Key DestinationsKey() {
  return {Table::kAudit, SealKey().id, "destinations"};
}

Destinations ParseDestinations(const Record& record) {
  return {ParseNames(GetText(record, "registered")), ParseNames(GetText(record, "stopped")),
          GetNumber(record, "revision")};
}

Task<Result<Destinations>> ReadDestinations(RetryContext& retry) {
  const Result<Record> record = co_await retry.Read(Cause::kSeal, DestinationsKey());
  if (!record.ok()) {
    co_return record.error();
  }
  co_return ParseDestinations(*record);
}

Task<Result<Destinations>> ChangeDestinations(StoreClient& store,
                                              const DestinationsChange& change) {
  RetryContext retry(store);
  for (;;) {
    Result<Destinations> before = co_await ReadDestinations(retry);
    if (!before.ok()) {
      co_return before;
    }
    Destinations after = *before;
    change(after);
    if (after.registered == before->registered && after.stopped == before->stopped) {
      co_return after;
    }
    if (after.registered.size() > kRegisteredMax) {
      co_return InternalError(fmt::format(
          "a store has at most {} destinations: drop those that are not used", kRegisteredMax));
    }
    ++after.revision;
    const StoreRequest write = DestinationsWrite(after);
    const StoreResult result = co_await retry.Send(Cause::kSeal, write);
    if (result.done()) {
      co_return after;
    }
    if (result.outcome != StoreOutcome::kGuardFailed || retry.timed_out()) {
      co_return result.error();
    }
  }
}

Task<Result<Destinations>> RegisterDestinations(StoreClient& store,
                                                const std::vector<std::string>& names) {
  HF_CHECK(std::all_of(names.begin(), names.end(), IsDestinationName), "the names are valid");
  if (names.size() < 2) {
    RetryContext retry(store);
    Result<Destinations> stored = co_await ReadDestinations(retry);
    if (!stored.ok() || stored->registered.empty()) {
      co_return stored;
    }
  }
  const DestinationsChange add = [&](Destinations& destinations) {
    destinations.registered.insert(names.begin(), names.end());
  };
  co_return co_await ChangeDestinations(store, add);
}

std::set<std::string> Destinations::Names(const std::vector<std::string>& configured) const {
  std::set<std::string> names = registered;
  names.insert(stopped.begin(), stopped.end());
  names.insert(configured.begin(), configured.end());
  return names;
}

Status CheckDestinationKnown(const std::set<std::string>& known, const std::string& name) {
  if (known.contains(name)) {
    return {};
  }
  return Error{ErrorCode::kNotFound,
               fmt::format("there is no destination {}; {}{}", Quoted(name),
                           known.empty() ? "there are none" : "the destinations are ",
                           fmt::join(known, ", ")),
               "destination", "the name of a destination"};
}

Task<Status> ResumeDestination(StoreClient& store, AuditLog& audit,
                               const DestinationDecision& decision) {
  const DestinationsChange resume = [&](Destinations& destinations) {
    destinations.stopped.erase(decision.name);
  };
  co_return co_await AuditAndChange(store, audit, "resume_destination", decision, resume);
}

Task<Result<std::int64_t>> DropDestination(StoreClient& store, AuditLog& audit,
                                           const DestinationDecision& decision) {
  HF_CHECK(IsDestinationName(decision.name), "only delivery records are dropped, never events");
  const DestinationsChange drop = [&](Destinations& destinations) {
    destinations.registered.erase(decision.name);
    destinations.stopped.erase(decision.name);
  };
  RetryContext retry(store);
  const Result<Destinations> stored = co_await ReadDestinations(retry);
  HF_CO_RETURN_IF_ERROR(stored);
  // An unknown name is a typing error, or that of a drop which was interrupted after its decision.
  if (stored->Names(std::vector<std::string>()).contains(decision.name)) {
    const Status changed =
        co_await AuditAndChange(store, audit, "drop_destination", decision, drop);
    HF_CO_RETURN_IF_ERROR(changed);
  }
  co_await store.env().Pause(kDistributionSettles);
  std::int64_t dropped = 0;
  const RecordVisitor erase = [&](const Record& record, std::vector<Write>& writes) {
    writes.push_back({.key = {Table::kEvents, GetText(record, kId)}, .erase = true});
    ++dropped;
  };
  std::vector<std::string> lanes = DeliveryLanes(store.seal(), decision.name);
  lanes.push_back(DeliveryPrefix(decision.name) + kReviewLane);
  for (const std::string& lane : lanes) {
    const PageQuery query{.table = Table::kEvents, .index = Index::kOpen, .partition = lane};
    const Status erased = co_await ScanTable(store, Cause::kMark, query, erase);
    HF_CO_RETURN_IF_ERROR(erased);
  }
  co_return dropped;
}

}  // namespace holdfast::orders
