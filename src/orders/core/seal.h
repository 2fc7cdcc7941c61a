// The seal is the one record that describes a store: its format, its role and its restore epoch.
// Each service keeps a copy, which it reads again every second.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"
#include "orders/core/model.h"
#include "orders/core/store.h"

namespace holdfast::orders {

// The defaults are those of a new store.
struct Seal {
  // The only format that this release writes. It reads the records of all earlier ones.
  static constexpr std::int64_t kFormat = 3;
  static constexpr std::int64_t kDefaultLanes = 8;
  static constexpr std::int64_t kLanesMax = 256;
  static constexpr Duration kRefreshEvery = Seconds(1);

  // Upgrade() and Recover() raise a lower format, and nothing else may write records before that.
  std::int64_t format = kFormat;
  std::optional<Role> role = Role::kHome;  // Empty until a service has used the store.
  // These identify the tables and the data directory. If either differs, the store is a copy.
  std::string tables = {};
  std::string folder = {};

  // The number of partitions of the index of unfinished work and of the index by time. It only
  // grows. There are several because one DynamoDB partition takes 1,000 writes a second.
  std::int64_t lanes = kDefaultLanes;
  bool indexed = true;    // All ledger entries are in the lists by time and by item.
  bool compress = false;  // Long entries are compressed, because the store charges by size.

  // Zero until the first restore or promotion, and then its time in milliseconds (rule O17).
  std::int64_t epoch = 0;
  std::int64_t promoted = 0;  // The epoch at which this store was last promoted.
  // Reservations from before the epoch do not expire until an operator resumes that.
  bool expiry_paused = false;

  // Sent events from before this time may have been removed.
  WallTime events_removed_before{};
  // The positions in the ledger up to which the retention of events and of operations has come.
  std::string events_cursor = {};
  std::string operations_cursor = {};
  // Retention measures ages up to this time, which follows the clock but never jumps with it. It is
  // zero until the first pass.
  WallTime retention_time{};

  // Returns whether the store needs no upgrade.
  bool is_current() const { return format >= kFormat && indexed; }
  // Returns the names of the lanes for unfinished work.
  std::vector<std::string> Lanes() const;
  // Returns the lane for the operation or order `id`.
  std::string LaneOf(std::string_view id) const;
  // Returns whether `operation` was left pending by a history that a restore or a promotion has cut
  // off, so that its caller may have been told anything (rule O20).
  bool IsRestored(const Operation& operation) const;
};

Key SealKey();
// An empty record gives the seal of format 1, without a role.
Seal ParseSeal(const Record& record);
// Returns a write of the attributes in which `after` differs from `before`, so that concurrent
// changes of other attributes survive.
Write SealWrite(const Seal& before, const Seal& after);
Write WholeSealWrite(const Seal& seal);

}  // namespace holdfast::orders
