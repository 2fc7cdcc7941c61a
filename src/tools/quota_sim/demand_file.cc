// A tolerant CSV reader for demand files as spreadsheets and log tools write them.
#include "tools/quota_sim/demand_file.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include <boost/tokenizer.hpp>
#include <fmt/format.h>

#include "absl/strings/ascii.h"
#include "common/base/text_file.h"
#include "tools/quota_sim/demand_fields.h"

namespace holdfast::quota_sim {
namespace {

constexpr std::int64_t kDay = 86'400;
constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

std::string_view Trimmed(std::string_view text) {
  const absl::string_view trimmed = absl::StripAsciiWhitespace({text.data(), text.size()});
  return {trimmed.data(), trimmed.size()};
}

enum Column : std::size_t { kSecond, kRegion, kRequests };
constexpr std::size_t kColumns = 3;
constexpr std::array<const char*, kColumns> kNames{"second", "region", "requests"};

// Returns the column that a header name stands for, if it is known.
std::optional<Column> ColumnNamed(std::string_view name) {
  static const std::map<std::string, Column> kKnown{
      {"second", kSecond},    {"seconds", kSecond},   {"sec", kSecond},    {"s", kSecond},
      {"time", kSecond},      {"timestamp", kSecond}, {"date", kSecond},   {"region", kRegion},
      {"zone", kRegion},      {"location", kRegion},  {"site", kRegion},   {"requests", kRequests},
      {"request", kRequests}, {"count", kRequests},   {"hits", kRequests}, {"value", kRequests},
      {"tokens", kRequests},  {"rps", kRequests}};
  const auto known =
      kKnown.find(absl::AsciiStrToLower(absl::string_view(name.data(), name.size())));
  return known == kKnown.end() ? std::nullopt : std::optional(known->second);
}

class Reader {
 public:
  Result<Demand> Read(std::string_view text);

 private:
  using Fields = std::vector<std::string>;

  // Handles a blank line, a comment, the header or a row.
  Status ReadLine(std::string_view line);
  Status ReadHeader(const Fields& fields);
  Status ReadRow(const Fields& fields);
  Result<std::uint32_t> RegionOf(const std::string& name);
  // Adds the day to a time of day. A step back of more than half a day means that midnight has
  // passed.
  std::int64_t AddDay(std::int64_t second, std::uint32_t region);
  Status Finish();
  Error FieldError(Column column, std::string_view value, const std::string& limit,
                   const std::string& why) const;

  char separator_ = 0;
  std::size_t line_ = 0;
  bool began_ = false;
  std::array<std::size_t, kColumns> positions_{kSecond, kRegion, kRequests};
  std::size_t min_fields_ = kColumns;
  bool allows_extra_fields_ = false;  // Extra fields are allowed, since a header names the columns.

  struct Row {
    std::int64_t second;
    std::uint32_t region;
    MilliTokens requests;
  };
  std::vector<Row> rows_;
  std::map<std::string, std::uint32_t, std::less<>> regions_;
  // The latest second and the day, for each region.
  std::vector<std::pair<std::int64_t, std::int64_t>> days_;
  Demand demand_;
};

Error Reader::FieldError(Column column, std::string_view value, const std::string& limit,
                         const std::string& why) const {
  return InvalidArgument(
      kNames[column], limit,
      fmt::format("line {}: {} \"{}\" {}", line_, kNames[column], value.substr(0, 40), why));
}

Result<Demand> Reader::Read(std::string_view text) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff") ||
      text.substr(0, 1000).find('\0') != std::string_view::npos) {
    return InvalidArgument("file", "CSV in UTF-8",
                           "the file is not UTF-8: save it as CSV in UTF-8");
  }
  if (text.starts_with(kByteOrderMark)) {
    text.remove_prefix(kByteOrderMark.size());
  }
  while (!text.empty()) {
    // Old spreadsheets end lines with \r alone.
    const std::size_t end = std::min(text.find_first_of("\r\n"), text.size());
    const std::string_view line = text.substr(0, end);
    const bool both = text.substr(end).starts_with("\r\n");
    text.remove_prefix(std::min(end + (both ? 2 : 1), text.size()));
    ++line_;
    if (Status read = ReadLine(line); !read.ok()) {
      return read.error();
    }
  }
  if (Status finished = Finish(); !finished.ok()) {
    return finished.error();
  }
  return std::move(demand_);
}

Status Reader::ReadLine(std::string_view line) {
  const std::string_view content = Trimmed(line);
  if (content.empty() || content.front() == '#') {
    return {};
  }
  if (separator_ == 0) {
    if (content.size() == 5 && content.starts_with("sep=")) {
      separator_ = content.back();
      return {};
    }
    for (const char candidate : {';', '\t', ','}) {
      separator_ = separator_ == 0 && line.find(candidate) != std::string_view::npos ? candidate
                                                                                     : separator_;
    }
    separator_ = separator_ == 0 ? ',' : separator_;
  }
  // There is no escape character, since names contain neither quotes nor backslashes.
  const boost::escaped_list_separator<char> splitter(std::string(), std::string(1, separator_),
                                                     "\"");
  Fields fields;
  const std::string whole(line);
  for (const std::string& field : boost::tokenizer(whole, splitter)) {
    fields.emplace_back(Trimmed(field));
  }
  const bool is_header = !std::exchange(began_, true) &&
                         (content.find_first_of("0123456789") == std::string_view::npos ||
                          std::any_of(fields.begin(), fields.end(),
                                      [](const std::string& field) { return ColumnNamed(field); }));
  return is_header ? ReadHeader(fields) : ReadRow(fields);
}

Status Reader::ReadHeader(const Fields& fields) {
  std::array<std::optional<std::size_t>, kColumns> found;
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (const auto column = ColumnNamed(fields[i]); column && !found[*column]) {
      found[*column] = i;
    }
  }
  if (std::all_of(found.begin(), found.end(), [](const auto& place) { return place; })) {
    for (std::size_t i = 0; i < kColumns; ++i) {
      positions_[i] = *found[i];
    }
    min_fields_ = *std::max_element(positions_.begin(), positions_.end()) + 1;
    allows_extra_fields_ = true;
    return {};
  }
  if (fields.size() != kColumns) {
    return InvalidArgument("head", "columns named second, region and requests",
                           fmt::format("line {}: the header has {} columns and does not name all "
                                       "of second, region and requests",
                                       line_, fields.size()));
  }
  return {};
}

Status Reader::ReadRow(const Fields& fields) {
  if (fields.size() < min_fields_ || (fields.size() > kColumns && !allows_extra_fields_)) {
    const Column missing = fields.size() < kColumns ? Column{fields.size()} : kRequests;
    return InvalidArgument(
        kNames[missing], "second, region, requests",
        fmt::format("line {}: expected {} fields, but found {}{}", line_,
                    std::max(min_fields_, kColumns), fields.size(),
                    fields.size() > kColumns && separator_ == ','
                        ? "; a number with a comma needs quotes, or semicolons between fields"
                        : ""));
  }
  if (rows_.size() == kDemandRowsMax) {
    return InvalidArgument(
        "rows", fmt::format("{}", kDemandRowsMax),
        fmt::format(
            "line {}: there are more than {} rows; aggregate the rows, or use a part of the file",
            line_, kDemandRowsMax));
  }
  const std::string& time = fields[positions_[kSecond]];
  const std::optional<Moment> moment = ParseMoment(time);
  if (!moment.has_value()) {
    return FieldError(kSecond, time, "61, 12:01:01 or 2026-01-31T12:01:01Z", "is not a valid time");
  }
  if (rows_.empty()) {
    demand_.time = moment->time;
  } else if (moment->time != demand_.time) {
    return FieldError(kSecond, time, "the format of the previous rows", "uses a different format");
  }
  const auto region = RegionOf(fields[positions_[kRegion]]);
  if (!region.ok()) {
    return region.error();
  }
  const std::string& count_text = fields[positions_[kRequests]];
  const std::optional<double> count = ParseCount(count_text, separator_);
  if (IsAmbiguous(count_text, separator_)) {
    return FieldError(kRequests, count_text, "a number without a thousands separator",
                      "is ambiguous: write it without a thousands separator");
  }
  if (!count.has_value() || *count < 0 || *count > static_cast<double>(kDemandRequestsMax)) {
    return FieldError(kRequests, count_text, fmt::format("0 to {}", kDemandRequestsMax),
                      !count.has_value() ? "is not a number"
                      : *count < 0       ? "is too low"
                                         : "is too high");
  }
  const std::int64_t second =
      demand_.time == Demand::Time::kTimeOfDay ? AddDay(moment->second, *region) : moment->second;
  rows_.push_back({second, *region, static_cast<MilliTokens>(std::llround(*count * kOneToken))});
  return {};
}

Result<std::uint32_t> Reader::RegionOf(const std::string& name) {
  if (const auto known = regions_.find(name); known != regions_.end()) {
    return known->second;
  }
  if (name.empty()) {
    return FieldError(kRegion, name, "a name", "is empty");
  }
  if (regions_.size() == kDemandRegionsMax) {
    return FieldError(kRegion, name, fmt::format("{} regions", kDemandRegionsMax),
                      "exceeds the maximum number of regions");
  }
  const auto number = static_cast<std::uint32_t>(regions_.size());
  regions_.emplace(name, number);
  days_.emplace_back(-1, 0);
  demand_.first_lines.push_back(line_);
  return number;
}

std::int64_t Reader::AddDay(std::int64_t second, std::uint32_t region) {
  auto& [latest, day] = days_[region];
  if (latest >= 0 && second < latest - kDay / 2) {
    ++day;
  }
  // Rows around midnight may be out of order.
  const bool before = day > 0 && latest >= 0 && second > latest + kDay / 2;
  if (!before) {
    latest = second;
  }
  return second + (before ? day - 1 : day) * kDay;
}

Status Reader::Finish() {
  if (rows_.empty()) {
    return InvalidArgument("file", "rows with a second, a region and a number of requests",
                           "the file has no rows");
  }
  // Number the regions in name order.
  std::vector<std::uint32_t> place(regions_.size());
  std::vector<std::size_t> first_lines;
  for (const auto& [name, number] : regions_) {
    place[number] = static_cast<std::uint32_t>(demand_.regions.size());
    demand_.regions.push_back(name);
    first_lines.push_back(demand_.first_lines[number]);
  }
  demand_.first_lines = std::move(first_lines);
  std::sort(rows_.begin(), rows_.end(), [&](const Row& a, const Row& b) {
    return std::tie(a.second, place[a.region]) < std::tie(b.second, place[b.region]);
  });
  demand_.first = rows_.front().second;
  const std::int64_t last = rows_.back().second - demand_.first;
  if (last >= kDemandSecondsMax) {
    return InvalidArgument(
        "second", fmt::format("at most {} seconds", kDemandSecondsMax),
        fmt::format("there are {} seconds between the first row and the last", last));
  }
  demand_.seconds = static_cast<std::uint32_t>(last) + 1;
  for (const Row& row : rows_) {
    const Demand::Row next{static_cast<std::uint32_t>(row.second - demand_.first),
                           place[row.region], row.requests};
    std::vector<Demand::Row>& rows = demand_.rows;
    if (!rows.empty() && rows.back().second == next.second && rows.back().region == next.region) {
      rows.back().requests += next.requests;
    } else {
      rows.push_back(next);
    }
  }
  return {};
}

}  // namespace

std::string Demand::ShowSecond(std::uint32_t second) const {
  const std::int64_t at = first + second;
  if (time == Time::kNumber) {
    return std::to_string(at);
  }
  const std::string of_day =
      fmt::format("{:02}:{:02}:{:02}", at / 3600 % 24, at / 60 % 60, at % 60);
  if (time == Time::kTimeOfDay) {
    return of_day;
  }
  const std::chrono::year_month_day date(
      std::chrono::sys_days(std::chrono::days(static_cast<int>(at / kDay))));
  return fmt::format("{:04}-{:02}-{:02}T{}Z", static_cast<int>(date.year()),
                     static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                     of_day);
}

Result<Demand> ParseDemand(std::string_view text) {
  return Reader().Read(text);
}

Result<Demand> ReadDemand(const std::string& path) {
  const auto text = ReadTextFile(path, kDemandBytesMax);
  if (!text.ok()) {
    return text.error();
  }
  auto demand = ParseDemand(*text);
  return demand.ok() ? std::move(demand) : demand.error().WithContext(path);
}

}  // namespace holdfast::quota_sim
