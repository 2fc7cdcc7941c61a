// Builds the objects, the table rows and the CSV rows of `quota usage`.
#include "programs/holdfast/usage_output.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/escape.h"
#include "common/base/limit_key.h"
#include "common/base/time_text.h"
#include "common/cmdline/quota_text.h"
#include "common/csv/cell.h"
#include "common/csv/writer.h"
#include "programs/holdfast/central_output.h"

namespace holdfast::cli {
namespace {

constexpr auto kWindowColumns = std::to_array<std::string_view>(
    {"used", "remaining", "window_start", "window_end", "previous_used", "previous_limit",
     "previous_remaining", "previous_start"});
constexpr auto kBucketColumns =
    std::to_array<std::string_view>({"used", "remaining", "reset_after_ms"});

bool HasWindows(const client::LimitSpec& pool) {
  return pool.window != client::LimitWindow::kNone;
}

std::string ShowUnixSeconds(std::int64_t seconds) {
  return FormatRfc3339Seconds(WallTime(Seconds(seconds)));
}

std::string ShowAdjustment(const client::WindowUsage& usage, std::string (*show)(MilliTokens)) {
  return (usage.adjustment < 0 ? "-" : "") +
         show(static_cast<MilliTokens>(std::abs(usage.adjustment)));
}

Object WindowUsageFields(Format format, const client::WindowUsage& usage) {
  Object fields = {{"used_milli", usage.used},
                   {"limit_milli", usage.limit},
                   {"remaining_milli", usage.remaining}};
  if (usage.start != usage.end && format == Format::kJson) {
    fields.insert(fields.end(), {{"window_start", usage.start}, {"window_end", usage.end}});
  } else if (usage.start != usage.end) {
    fields.push_back(
        {"window", ShowUnixSeconds(usage.start) + " to " + ShowUnixSeconds(usage.end)});
  }
  if (usage.adjustment != 0 && format == Format::kJson) {
    fields.push_back({"adjustment_milli", usage.adjustment});
  } else if (usage.adjustment != 0) {
    fields.push_back({"adjustment", ShowAdjustment(usage, ShowTokens)});
  }
  return fields;
}

std::string ShowKey(const client::KeyUsage& usage) {
  const std::string name = usage.key_hash.empty() ? "-" : "(hash " + usage.key_hash + ")";
  return EscapeLine(usage.key.empty() ? name : usage.key);
}

std::string PeriodId(const std::string& pool, const client::KeyUsage& usage,
                     const client::WindowUsage& period) {
  return fmt::format("{}/{}/{}", pool,
                     usage.key_hash.empty() ? ListedKeyHash(Hash128(usage.key)) : usage.key_hash,
                     period.start);
}

// The key comes last, because its width is not limited.
std::string UsageLine(const client::LimitSpec& pool, const std::array<std::string, 8>& cells) {
  std::string line =
      fmt::format("{:>11} {:>11} {:>11} {:>9}", cells[0], cells[1], cells[2], cells[3]);
  if (HasWindows(pool)) {
    line += fmt::format(" {:>14} {:>15}", cells[4], cells[5]);
  }
  return line + fmt::format("  {:<28}  {}\n", cells[6], cells[7]);
}

// An amount such as 1.234 gets a fourth decimal, because it would be a thousand times as much where
// the point separates thousands.
std::string ToCsvAmount(MilliTokens amount) {
  std::string text = ShowTokens(amount);
  std::erase(text, ',');
  return csv::HasGroups(text, '.') ? text + "0" : text;
}

void WritePlanCells(const client::KeyPlan& plan, const client::LimitSpec& pool, csv::Writer& out) {
  const std::string tokens = plan.tokens.has_value() ? ToCsvAmount(*plan.tokens) : "";
  if (HasWindows(pool)) {
    out.Text(tokens);
  } else {
    const std::string rate = ShowExactRate({0, plan.period_seconds});
    out.Text(tokens + rate.substr(rate.find('/'))).Text(ToCsvAmount(plan.burst));
  }
  if (pool.window == client::LimitWindow::kMonth) {
    out.Text(plan.start_day == 0 ? "" : std::to_string(plan.start_day));
  }
}

// Writes kWindowColumns or kBucketColumns.
void WriteUsageCells(const client::KeyUsage& usage, const client::LimitSpec& pool,
                     csv::Writer& out) {
  out.Text(ToCsvAmount(usage.current.used)).Text(ToCsvAmount(usage.current.remaining));
  if (!HasWindows(pool)) {
    out.Number(std::chrono::ceil<std::chrono::milliseconds>(usage.reset_after).count());
    return;
  }
  out.Text(ShowUnixSeconds(usage.current.start)).Text(ShowUnixSeconds(usage.current.end));
  if (const auto& previous = usage.previous; previous.has_value()) {
    out.Text(ToCsvAmount(previous->used))
        .Text(ToCsvAmount(previous->limit))
        .Text(ToCsvAmount(previous->remaining))
        .Text(ShowUnixSeconds(previous->start));
  } else {
    out.Text("").Text("").Text("").Text("");
  }
}

}  // namespace

Object UsageFields(Format format, const client::KeyUsage& usage, const client::CentralPool& pool) {
  Object fields;
  if (!usage.key.empty()) {
    fields.push_back({"key", usage.key});
  } else if (!usage.key_hash.empty()) {
    fields.push_back({"key_hash", usage.key_hash});
  }
  if (usage.plan.has_value()) {
    fields.push_back(PlanField(format, *usage.plan, pool.spec));
  }
  fields.push_back(WaitField(format, "reset_after", usage.reset_after));
  fields.push_back({"current", WindowUsageFields(format, usage.current)});
  if (usage.previous.has_value()) {
    fields.push_back({"previous", WindowUsageFields(format, *usage.previous)});
  }
  if (!usage.closed.empty() && format == Format::kJson) {
    fields.push_back({"closed", ClosedPeriodFields(usage, pool.name)});
  }
  return fields;
}

std::string UsageTableHeader(const client::LimitSpec& pool) {
  return UsageLine(pool, {"used", "limit", "remaining", "reset_in", "previous_used",
                          "previous_limit", "plan", "key"});
}

std::string UsageTableRows(const std::vector<client::KeyUsage>& keys,
                           const client::LimitSpec& pool) {
  std::string rows;
  for (const client::KeyUsage& usage : keys) {
    const auto& previous = usage.previous;
    rows += UsageLine(
        pool, {ShowTokens(usage.current.used), ShowTokens(usage.current.limit),
               ShowTokens(usage.current.remaining), ShowWait(usage.reset_after),
               previous.has_value() ? ShowTokens(previous->used) : "-",
               previous.has_value() ? ShowTokens(previous->limit) : "-",
               usage.plan.has_value() ? PlanInWords(*usage.plan, pool) : "-", ShowKey(usage)});
  }
  return rows;
}

std::string UsageCsvHeader(const client::LimitSpec& pool, bool plans) {
  const char* limits = !plans                                       ? "key_hash,limit"
                       : pool.window == client::LimitWindow::kMonth ? "limit,start_day"
                       : HasWindows(pool)                           ? "limit"
                                                                    : "rate,burst";
  return HasWindows(pool) ? fmt::format("key,{},{}\r\n", limits, fmt::join(kWindowColumns, ","))
                          : fmt::format("key,{},{}\r\n", limits, fmt::join(kBucketColumns, ","));
}

std::string UsageCsvRows(const std::vector<client::KeyUsage>& keys, const client::LimitSpec& pool,
                         bool plans) {
  csv::Writer out;
  for (const client::KeyUsage& usage : keys) {
    out.ExactText(usage.key);
    if (plans) {
      WritePlanCells(usage.plan.value(), pool, out);
    } else {
      out.ExactText(usage.key_hash).Text(ToCsvAmount(usage.current.limit));
    }
    WriteUsageCells(usage, pool, out);
    out.EndRow();
  }
  return out.Take();
}

std::vector<Object> ClosedPeriodFields(const client::KeyUsage& usage, const std::string& pool) {
  std::vector<Object> periods;
  for (const client::WindowUsage& period : usage.closed) {
    periods.push_back({{"id", PeriodId(pool, usage, period)},
                       {"key", usage.key},
                       {"period_start", period.start},
                       {"period_end", period.end},
                       {"limit_milli", period.limit},
                       {"used_milli", period.used},
                       {"adjustment_milli", period.adjustment},
                       {"maybe_billed", period.maybe_billed}});
  }
  return periods;
}

std::string ClosedPeriodsTable(const std::vector<client::KeyUsage>& keys, bool with_header) {
  constexpr const char* kLine = "{:<20}  {:<20} {:>11} {:>11} {:>11}  {:<12}  {}\n";
  std::string rows = with_header ? fmt::format(kLine, "period_start", "period_end", "limit", "used",
                                               "adjustment", "maybe_billed", "key")
                                 : "";
  for (const client::KeyUsage& usage : keys) {
    for (const client::WindowUsage& period : usage.closed) {
      rows += fmt::format(kLine, ShowUnixSeconds(period.start), ShowUnixSeconds(period.end),
                          ShowTokens(period.limit), ShowTokens(period.used),
                          ShowAdjustment(period, ShowTokens), period.maybe_billed ? "yes" : "-",
                          ShowKey(usage));
    }
  }
  return rows;
}

std::string ClosedPeriodsCsv(const std::vector<client::KeyUsage>& keys, const std::string& pool,
                             bool with_header) {
  csv::Writer out;
  for (const client::KeyUsage& usage : keys) {
    for (const client::WindowUsage& period : usage.closed) {
      out.Text(PeriodId(pool, usage, period)).ExactText(usage.key);
      out.Text(ShowUnixSeconds(period.start)).Text(ShowUnixSeconds(period.end));
      out.Text(ToCsvAmount(period.limit)).Text(ToCsvAmount(period.used));
      out.Decimal(ShowAdjustment(period, ToCsvAmount));
      out.Text(period.maybe_billed ? "true" : "false").EndRow();
    }
  }
  return (with_header ? "id,key,period_start,period_end,limit,used,adjustment,maybe_billed\r\n"
                      : "") +
         out.Take();
}

bool IsUsageColumn(const std::string& name) {
  return std::count(kWindowColumns.begin(), kWindowColumns.end(), name) > 0 ||
         std::count(kBucketColumns.begin(), kBucketColumns.end(), name) > 0;
}

}  // namespace holdfast::cli
