#include "programs/holdfast/sharing_output.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/check.h"

namespace holdfast::cli {
namespace {

std::string CountWithNoun(std::uint32_t count, const char* noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string PermitsInUse(const client::LockSharing& sharing, std::uint32_t limit) {
  return fmt::format("{} of {} in use", sharing.permits_in_use, CountWithNoun(limit, "permit"));
}

void AppendLimit(std::uint32_t limit, Object& object) {
  if (limit != 0) {
    object.push_back({"limit", limit});
  }
}

void AppendSlot(std::optional<std::uint32_t> slot, Object& object) {
  if (slot.has_value()) {
    object.push_back({"slot", *slot});
  }
}

}  // namespace

void AppendShare(const std::optional<client::LockShare>& share, std::optional<std::uint32_t> slot,
                 Object& object) {
  if (!share.has_value()) {
    return;
  }
  Object fields = {{"permits", share->permits}};
  AppendLimit(share->limit, fields);
  if (share->generation != 0) {
    fields.push_back({"generation", Token(share->generation)});
  }
  object.push_back({"shared", std::move(fields)});
  AppendSlot(slot, object);
}

void AppendShareCells(Format format, const std::optional<client::LockShare>& share,
                      std::optional<std::uint32_t> slot, Object& row) {
  if (format == Format::kJson) {
    AppendShare(share, slot, row);
  } else if (share.has_value()) {
    row.push_back({"shared", true});
    if (share->limit != 0) {
      row.insert(row.end(), {{"permits", share->permits}, {"limit", share->limit}});
    }
    AppendSlot(slot, row);
  }
}

void AppendSharing(const std::optional<client::LockSharing>& sharing, Object& object) {
  if (sharing.has_value()) {
    Object fields = {{"holders", sharing->holders},
                     {"delayed_holds", sharing->delayed_holds},
                     {"permits_in_use", sharing->permits_in_use}};
    AppendLimit(sharing->limit, fields);
    object.push_back({"sharing", std::move(fields)});
  }
}

void AppendSharingCell(Format format, const std::optional<client::LockSharing>& sharing,
                       Object& row) {
  if (format == Format::kJson) {
    AppendSharing(sharing, row);
  } else if (sharing.has_value()) {
    row.push_back({"sharing",
                   CountWithNoun(sharing->holders, "holder") +
                       (sharing->limit == 0 ? "" : ", " + PermitsInUse(*sharing, sharing->limit))});
  }
}

std::string WhySharedLockIsBusy(const client::AcquireRequest& request,
                                const client::Refusal& refusal) {
  HF_CHECK(refusal.sharing.has_value(), "the refusal is about a shared lock");
  const client::LockSharing& sharing = *refusal.sharing;
  // The request's own limit applies too, and may be the lowest.
  const std::uint32_t limit = sharing.limit == 0
                                  ? request.limit.value_or(0)
                                  : std::min(sharing.limit, request.limit.value_or(sharing.limit));
  std::string why = limit == 0 ? "is shared by " + CountWithNoun(sharing.holders, "holder")
                               : "has " + PermitsInUse(sharing, limit);
  if (sharing.delayed_holds != 0) {
    why += fmt::format(" ({} in lock-delay)", CountWithNoun(sharing.delayed_holds, "expired hold"));
  }
  const std::uint32_t permits = request.permits.value_or(1);
  if (!request.is_shared()) {
    why += ", but this request is exclusive";
  } else if (limit != 0 && sharing.permits_in_use + permits > limit) {
    why += permits == 1 ? "" : fmt::format(", but this request needs {}", permits);
  } else if (!refusal.limit.empty()) {
    why += ", but it has reached " + refusal.limit;
  } else if (refusal.queue_length != 0) {
    why += ", but an earlier request is waiting for it";
  }
  return why;
}

}  // namespace holdfast::cli
