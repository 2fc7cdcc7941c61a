#include "service/core/locks/messages.h"

#include <algorithm>

#include "common/base/lock_name.h"
#include "common/base/share.h"
#include "service/core/checks.h"
#include "service/core/hash.h"
#include "service/core/limits.h"

namespace holdfast::core {

Status CheckMetadata(const std::vector<MetadataEntry>& metadata) {
  std::size_t bytes = 0;
  for (const MetadataEntry& entry : metadata) {
    bytes += entry.key.size() + entry.value.size();
    if (Status text = First({CheckText(entry.key, kMetadataBytesMax, "metadata"),
                             CheckText(entry.value, kMetadataBytesMax, "metadata")});
        !text.ok()) {
      return text;
    }
    if (entry.key.empty()) {
      return InvalidArgument("metadata", "keys of at least 1 byte", "metadata has an empty key");
    }
  }
  const auto not_rising = [](const MetadataEntry& a, const MetadataEntry& b) {
    return a.key >= b.key;
  };
  if (const auto twice = std::adjacent_find(metadata.begin(), metadata.end(), not_rising);
      twice != metadata.end()) {
    return InvalidArgument("metadata", "each key once",
                           "metadata has the key " + Quoted(twice->key) + " twice");
  }
  if (metadata.size() > kMetadataEntriesMax || bytes > kMetadataBytesMax) {
    return InvalidArgument("metadata", "at most 16 entries and 1024 bytes in all",
                           "metadata has " + std::to_string(metadata.size()) + " entries and " +
                               std::to_string(bytes) + " bytes");
  }
  return {};
}

const char* CancelResultName(CancelResult result) {
  switch (result) {
    case CancelResult::kBeforeArrival:
      return "CANCELLED_BEFORE_ARRIVAL";
    case CancelResult::kWaiterRemoved:
      return "WAITER_REMOVED";
    case CancelResult::kProvisionalReleased:
      return "PROVISIONAL_RELEASED";
    case CancelResult::kStillGranted:
      return "STILL_GRANTED";
    case CancelResult::kAlreadyOver:
      return "ALREADY_OVER";
    case CancelResult::kNotYours:
      return "NOT_YOURS";
    case CancelResult::kMemoryFull:
      break;
  }
  return "MEMORY_FULL";
}

const char* BreakResultName(BreakResult result) {
  switch (result) {
    case BreakResult::kRevoking:
      return "REVOKING_STARTED";
    case BreakResult::kEndedNow:
      return "ENDED_NOW";
    case BreakResult::kWouldBreak:
      return "WOULD_BREAK";
    case BreakResult::kNotTaken:
      return "NOT_TAKEN";
    case BreakResult::kUnsafeRefused:
      break;
  }
  return "UNSAFE_REFUSED";
}

const char* ResourceStateName(ResourceState state) {
  switch (state) {
    case ResourceState::kFree:
      return "FREE";
    case ResourceState::kTaken:
      return "TAKEN";
    case ResourceState::kDelayed:
      break;
  }
  return "IN_DELAY";
}

const char* TokenVerdictName(TokenVerdict verdict) {
  switch (verdict) {
    case TokenVerdict::kCurrent:
      return "CURRENT";
    case TokenVerdict::kOld:
      return "OLD";
    case TokenVerdict::kNeverIssued:
      break;
  }
  return "NEVER_ISSUED";
}

Result<Share> MakeShare(std::optional<std::uint64_t> limit, std::optional<std::uint64_t> permits) {
  if (const Status valid = CheckShareOptions(limit, permits); !valid.ok()) {
    return valid.error();
  }
  return Share{static_cast<std::uint32_t>(limit.value_or(0)),
               static_cast<std::uint32_t>(permits.value_or(1))};
}

std::uint32_t ResourceView::AddedFieldsLevel() const {
  if (last_success.has_value()) {
    return kCalendarLevel;
  }
  return LevelIfShared(sharing.has_value() ||
                       std::any_of(queue.begin(), queue.end(),
                                   [](const auto& one) { return one.share.has_value(); }) ||
                       std::any_of(transitions.begin(), transitions.end(),
                                   [](const auto& one) { return one.shared_holders.has_value(); }));
}

std::uint32_t ListView::AddedFieldsLevel() const {
  return LevelIfShared(std::any_of(items.begin(), items.end(), [](const ResourceView& item) {
    return item.AddedFieldsLevel() != 0;
  }));
}

Status Check(const Share& share) {
  return CheckShareOptions(share.limit == 0 ? std::nullopt : std::optional(share.limit),
                           share.permits == 1 ? std::nullopt : std::optional(share.permits));
}

Status Check(const Acquire& command) {
  if (command.share.has_value()) {
    if (command.campaign || !command.value.empty()) {
      return InvalidArgument("mode", "exclusive in an election", "an election has only one leader");
    }
    if (Status valid = Check(*command.share); !valid.ok()) {
      return valid;
    }
  }
  if (command.ttl != Duration{} && !IsZero(command.session)) {
    return InvalidArgument(
        "ttl", "absent with a session",
        "ttl cannot be set with a session, because the lease lasts as long as the session");
  }
  return First({ValidateLockName(command.resource), ValidateRequestId(command.request_id),
                CheckText(command.owner, kOwnerBytesMax, "owner"),
                CheckNotNegative(command.ttl, "ttl"), CheckNotNegative(command.wait, "wait"),
                CheckMetadata(command.metadata), CheckText(command.value, kValueBytesMax, "value"),
                CheckClient(command.client)});
}

Status Check(const Renew& command) {
  return ValidateLockName(command.resource);
}

Status Check(const Release& command) {
  return ValidateLockName(command.resource);
}

Status Check(const Cancel& command) {
  return First({ValidateLockName(command.resource), ValidateRequestId(command.request_id),
                CheckText(command.owner, kOwnerBytesMax, "owner"), CheckClient(command.client)});
}

Status Check(const Detach& /*command*/) {
  return {};
}

Status Check(const Break& command) {
  if (command.reason.empty()) {
    return InvalidArgument("reason", "1 to 256 bytes", "breaking a lock requires a reason");
  }
  return First({ValidateLockName(command.resource),
                CheckText(command.reason, kReasonBytesMax, "reason"),
                CheckTokenRange(command.token, "fencing_token")});
}

Status Check(const Proclaim& command) {
  return First(
      {ValidateLockName(command.resource), CheckText(command.value, kValueBytesMax, "value")});
}

Status Check(const Describe& query) {
  return ValidateLockName(query.resource);
}

Status Check(const ListHolders& query) {
  return First({ValidateLockName(query.resource),
                CheckRange(query.page_size, 0, kListPageMax, "page_size"),
                CheckTokenRange(query.after, "page_token")});
}

Status Check(const List& query) {
  const Result<std::string> prefix = ParseLockPrefix(query.prefix);
  return First({prefix.ok() ? Status() : Status(prefix.error()),
                CheckRange(query.page_size, 0, kListPageMax, "page_size"),
                CheckText(query.after, kLockNameBytesMax, "page_token")});
}

Status Check(const CheckToken& query) {
  return First({ValidateLockName(query.resource), CheckTokenRange(query.token, "fencing_token")});
}

Status Check(const Leader& query) {
  return ValidateLockName(query.resource);
}

std::uint64_t FingerprintOf(const Acquire& command) {
  std::uint64_t hash = Hash64(command.resource, 1);
  hash = Hash64(command.owner, hash);
  hash = Mix64(hash ^ static_cast<std::uint64_t>(command.ttl.count()));
  hash = Mix64(hash ^ static_cast<std::uint64_t>(command.wait.count()));
  hash = Hash64(std::string_view(reinterpret_cast<const char*>(command.session.data()),
                                 command.session.size()),
                hash);
  for (const MetadataEntry& entry : command.metadata) {
    hash = Hash64(entry.value, Hash64(entry.key, hash));
  }
  if (command.campaign) {
    hash = Hash64(command.value, hash ^ 2);
  }
  if (command.share.has_value()) {
    // A share has at least one permit, so it always changes the hash.
    hash = Mix64(hash ^ (std::uint64_t{command.share->limit} << 32U | command.share->permits));
  }
  return hash | 1U;
}

const char* LockMessages::EventName(EventKind kind) {
  switch (kind) {
    case EventKind::kGranted:
      return "GRANTED";
    case EventKind::kEnded:
      return "ENDED";
    case EventKind::kRevoking:
      return "REVOKING";
    case EventKind::kWaiting:
      return "WAITING";
    case EventKind::kWaiterLeft:
      return "WAITER_LEFT";
    case EventKind::kProclaimed:
      return "PROCLAIMED";
    case EventKind::kConfirmed:
      return "CONFIRMED";
    case EventKind::kSessionOpened:
    case EventKind::kSessionEnded:
      break;
  }
  return nullptr;
}

}  // namespace holdfast::core
