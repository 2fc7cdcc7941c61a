// Keeps the throughput history in the table's passive settings.
#include "dynamodb/protocol/throughput_history.h"

#include <cstdint>
#include <string>

#include "common/base/text.h"
#include "common/base/value_text.h"
#include "dynamodb/protocol/table_description.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::string_view kLastIncrease = "LastIncreaseDateTime";
constexpr std::string_view kLastDecrease = "LastDecreaseDateTime";
// The stored count is that of the day of the last decrease.
constexpr std::string_view kDecreases = "NumberOfDecreasesToday";

// Days begin at midnight UTC.
std::uint64_t DecreasesToday(const items::Table& table, std::string_view index, WallTime now) {
  std::string_view last = FindSetting(table, IndexSettingName(index, kLastDecrease));
  const Duration seconds =
      Seconds(static_cast<std::int64_t>(ParseCount(CutAt(last, '.')).value_or(0)));
  if (std::chrono::floor<std::chrono::days>(seconds) !=
      std::chrono::floor<std::chrono::days>(now.time_since_epoch())) {
    return 0;
  }
  return ParseCount(FindSetting(table, IndexSettingName(index, kDecreases))).value_or(0);
}

}  // namespace

void RecordThroughputChanges(const items::Table& table, WallTime now, items::TableChange& change) {
  const auto set = [&change](std::string_view index, std::string_view name, std::string value) {
    change.passive_settings.emplace_back(IndexSettingName(index, name), std::move(value));
  };
  const auto record = [&](std::string_view index, items::Throughput from, items::Throughput to) {
    if (to.read > from.read || to.write > from.write) {
      set(index, kLastIncrease, FormatEpochSeconds(now));
    }
    if (to.read < from.read || to.write < from.write) {
      set(index, kLastDecrease, FormatEpochSeconds(now));
      set(index, kDecreases, std::to_string(DecreasesToday(table, index, now) + 1));
    }
  };
  if (change.add.has_value()) {  // An earlier index with this name may have left a history.
    set(change.add->name, kLastIncrease, "null");
    set(change.add->name, kLastDecrease, "null");
  }
  if (change.pays_per_request.has_value()) {
    return;
  }
  record({}, table.throughput, change.throughput.value_or(table.throughput));
  for (const auto& [name, throughput] : change.index_throughput) {
    record(name, table.FindIndex(name)->throughput, throughput);
  }
}

void WriteThroughputHistory(const items::Table& table, std::string_view index, WallTime now,
                            JsonWriter& out) {
  for (const std::string_view name : {kLastIncrease, kLastDecrease}) {
    if (const std::string_view time = FindSetting(table, IndexSettingName(index, name));
        !time.empty()) {
      out.Name(name);
      out.Raw(time);
    }
  }
  out.Name(kDecreases);
  out.Unsigned(DecreasesToday(table, index, now));
}

}  // namespace holdfast::dynamodb
