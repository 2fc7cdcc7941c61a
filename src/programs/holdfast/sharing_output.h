// What the commands print about shared locks. JSON has nested objects, as the HTTP API does. Tables
// and lines of text have flat fields instead. Nothing is added for an exclusive lock.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/cmdline/output.h"
#include "holdfast/types.h"

namespace holdfast::cli {

// Adds `shared` and `slot`, for a hold or a waiter.
void AppendShare(const std::optional<client::LockShare>& share, std::optional<std::uint32_t> slot,
                 Object& object);
// Does the same for a row or a line.
void AppendShareCells(Format format, const std::optional<client::LockShare>& share,
                      std::optional<std::uint32_t> slot, Object& row);

// Adds `sharing`, for a lock.
void AppendSharing(const std::optional<client::LockSharing>& sharing, Object& object);
// Does the same for a row.
void AppendSharingCell(Format format, const std::optional<client::LockSharing>& sharing,
                       Object& row);

// Says why the shared holds of a lock have kept a request out, as in "has 3 of 4 permits in use".
// The refusal must have `sharing`.
std::string WhySharedLockIsBusy(const client::AcquireRequest& request,
                                const client::Refusal& refusal);

}  // namespace holdfast::cli
