// The stored form of the seal.
#include "orders/core/seal.h"

#include <algorithm>

#include "common/base/planted.h"
#include "orders/core/json.h"
#include "orders/core/records.h"

namespace holdfast::orders {
namespace {

Record SealToRecord(const Seal& seal) {
  Record record;
  SetUnlessEmpty(record, "role", seal.role.has_value() ? NameOf(*seal.role) : "");
  SetUnlessEmpty(record, "tables", seal.tables);
  SetUnlessEmpty(record, "folder", seal.folder);
  SetUnlessEmpty(record, "events_cursor", seal.events_cursor);
  SetUnlessEmpty(record, "operations_cursor", seal.operations_cursor);
  record.Set("format", values::Number(seal.format));
  record.Set("lanes", values::Number(seal.lanes));
  record.Set("indexed", values::Number(seal.indexed ? 1 : 0));
  record.Set("compress", values::Number(seal.compress ? 1 : 0));
  record.Set(kEpoch, values::Number(seal.epoch));
  record.Set("promoted", values::Number(seal.promoted));
  record.Set("expiry_paused", values::Number(seal.expiry_paused ? 1 : 0));
  record.Set("events_removed_before", values::Number(ToEpochMillis(seal.events_removed_before)));
  if (seal.retention_time != WallTime()) {
    record.Set("retention_time", values::Number(ToEpochMillis(seal.retention_time)));
  }
  return record;
}

}  // namespace

std::vector<std::string> Seal::Lanes() const {
  std::vector<std::string> names;
  for (std::int64_t lane = 0; lane < lanes; ++lane) {
    names.push_back(std::to_string(lane));
  }
  return names;
}

std::string Seal::LaneOf(std::string_view id) const {
  return std::to_string(PickBucket(id, lanes));
}

bool Seal::IsRestored(const Operation& operation) const {
  // The time finds the operations of a recovery by release 0.2.0, which did not list them.
  return !operation.has_ended() && operation.is_from_caller() &&
         (operation.restored || ToEpochMillis(operation.begun) < epoch) &&
         !Planted(Bug::kRestoredOperationRuns);
}

Key SealKey() {
  return {Table::kAudit, "store", "seal"};
}

Seal ParseSeal(const Record& record) {
  return {.format = std::max<std::int64_t>(GetNumber(record, "format"), 1),
          .role = Named<Role>(GetText(record, "role")),
          .tables = GetText(record, "tables"),
          .folder = GetText(record, "folder"),
          .lanes = std::clamp(GetNumber(record, "lanes"), Seal::kDefaultLanes, Seal::kLanesMax),
          .indexed = GetNumber(record, "indexed") != 0,
          .compress = GetNumber(record, "compress") != 0,
          .epoch = GetNumber(record, kEpoch),
          .promoted = GetNumber(record, "promoted"),
          .expiry_paused = GetNumber(record, "expiry_paused") != 0,
          .events_removed_before = GetTime(record, "events_removed_before"),
          .events_cursor = GetText(record, "events_cursor"),
          .operations_cursor = GetText(record, "operations_cursor"),
          .retention_time = GetTime(record, "retention_time")};
}

Write SealWrite(const Seal& before, const Seal& after) {
  const Record old = SealToRecord(before);
  Write write{.key = SealKey()};
  for (const auto& [name, value] : SealToRecord(after)) {
    if (const values::Value* was = old.Find(name); was == nullptr || !(*was == value)) {
      write.set.Set(name, value);
    }
  }
  return write;
}

Write WholeSealWrite(const Seal& seal) {
  return {.key = SealKey(), .replace = true, .set = SealToRecord(seal)};
}

}  // namespace holdfast::orders
