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

#include <fmt/format.h>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "common/base/text_file.h"
#include "common/csv/cell.h"
#include "common/csv/reader.h"
#include "tools/quota_sim/demand_fields.h"

namespace holdfast::quota_sim {
namespace {

using csv::IsSpreadsheetError;
using csv::TrimBlanks;

constexpr std::int64_t kDay = 86'400;
constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

// Without a header, the columns are in this order.
enum Column : std::size_t { kSecond, kRegion, kKey, kRequests };
constexpr std::size_t kColumns = 4;
constexpr std::array<const char*, kColumns> kNames{"second", "region", "key", "requests"};
constexpr const char* kAgent = "agent";

// Returns the column that a header name stands for, if it is known.
std::optional<Column> ColumnNamed(std::string_view name) {
  static const std::map<std::string, Column> kKnown{
      {"second", kSecond},    {"seconds", kSecond},   {"sec", kSecond},    {"s", kSecond},
      {"time", kSecond},      {"timestamp", kSecond}, {"date", kSecond},   {"region", kRegion},
      {"zone", kRegion},      {"location", kRegion},  {"site", kRegion},   {"requests", kRequests},
      {"request", kRequests}, {"count", kRequests},   {"hits", kRequests}, {"value", kRequests},
      {"tokens", kRequests},  {"rps", kRequests},     {"key", kKey},       {"user", kKey},
      {"user_id", kKey},      {"client", kKey},       {"ip", kKey},        {"address", kKey},
      {"tenant", kKey},       {"api_key", kKey}};
  const auto known =
      kKnown.find(absl::AsciiStrToLower(absl::string_view(name.data(), name.size())));
  return known == kKnown.end() ? std::nullopt : std::optional(known->second);
}

using Fields = std::vector<std::string>;

Fields SplitLine(std::string_view line, char separator) {
  return csv::Reader(line, separator).Next().cells;
}

std::size_t CountFilled(const Fields& fields) {
  return fields.size() - static_cast<std::size_t>(std::count(fields.begin(), fields.end(), ""));
}

class Reader {
 public:
  explicit Reader(DemandNeeds needs) : needs_(std::move(needs)) {}
  Result<Demand> Read(std::string_view text);

 private:
  // Handles a blank line, a comment, the header or a row.
  Status ReadLine(std::string_view line);
  bool IsComment(std::string_view content) const;
  // Returns the columns of a file, in the order that they have without a header.
  std::vector<Column> ExpectedColumns(bool with_region) const;
  std::string ListColumns(bool with_region) const;
  // Finds the columns by their names. Returns false unless the header names all that are needed.
  bool PlaceNamedColumns(const Fields& fields);
  // Assigns the fields of the first line to the columns in their order, skipping empty ones.
  void PlaceColumnsInOrder(const Fields& fields);
  // Handles a first line that is a row, or a header whose names are not all known.
  Status ReadFirstLine(const Fields& fields);
  Status CheckFieldCount(const Fields& fields) const;
  Status ReadRow(const Fields& fields);
  Result<MilliTokens> RequestsOf(const std::string& text) const;
  Result<std::uint32_t> KeyOf(const std::string& key);
  Result<std::uint32_t> RegionOf(const std::string& name);
  // Adds the day to a time of day. A step back of more than half a day means that midnight has
  // passed.
  std::int64_t AddDay(std::int64_t second, std::uint32_t region);
  Status Finish();
  const char* NameOf(Column column) const {
    return column == kKey && needs_.agent ? kAgent : kNames[column];
  }
  Error FieldError(Column column, std::string_view value, const std::string& limit,
                   const std::string& why) const;

  const DemandNeeds needs_;
  char separator_ = 0;
  std::size_t line_ = 0;
  bool began_ = false;
  std::array<std::optional<std::size_t>, kColumns> positions_;
  bool allows_extra_fields_ = false;  // Extra fields are allowed, since a header names the columns.

  struct Row {
    std::int64_t second;
    std::uint32_t region;
    MilliTokens requests;
    std::uint32_t key;
  };
  std::map<std::string, std::uint32_t, std::less<>> keys_;
  std::vector<Row> rows_;
  std::map<std::string, std::uint32_t, std::less<>> regions_;
  // The latest second and the day, for each region.
  std::vector<std::pair<std::int64_t, std::int64_t>> days_;
  Demand demand_;
};

Error Reader::FieldError(Column column, std::string_view value, const std::string& limit,
                         const std::string& why) const {
  return InvalidArgument(
      NameOf(column), limit,
      fmt::format("line {}: {} \"{}\" {}", line_, NameOf(column), value.substr(0, 40), why));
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
    const std::string_view line = csv::TakeLine(text);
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
  const std::string_view content = TrimBlanks(line);
  if (content.empty() || IsComment(content)) {
    return {};
  }
  if (separator_ == 0) {
    if (content.size() == 5 && content.starts_with("sep=") && content.back() != '"') {
      separator_ = content.back();
      return {};
    }
    for (const char candidate : {';', '\t', ','}) {
      separator_ = separator_ == 0 && line.find(candidate) != std::string_view::npos ? candidate
                                                                                     : separator_;
    }
    separator_ = separator_ == 0 ? ',' : separator_;
  }
  const Fields fields = SplitLine(line, separator_);
  if (CountFilled(fields) == 0) {
    return {};
  }
  // The header may follow a title or a row of group names.
  if (rows_.empty() && PlaceNamedColumns(fields)) {
    began_ = true;
    return {};
  }
  return std::exchange(began_, true) ? ReadRow(fields) : ReadFirstLine(fields);
}

bool Reader::IsComment(std::string_view content) const {
  if (content.front() != '#') {
    return false;
  }
  const std::size_t end = content.find_first_of(",;\t");
  if (end == std::string_view::npos) {
    return true;
  }
  if (IsSpreadsheetError(TrimBlanks(content.substr(0, end)))) {
    return false;
  }
  // A key in the first column may begin with #, as the name of a chat channel does.
  if (positions_[kKey] != 0U) {
    return true;
  }
  const Fields fields = SplitLine(content, separator_);
  return fields.size() <= *positions_[kSecond] ||
         !ParseMoment(fields[*positions_[kSecond]]).has_value();
}

std::vector<Column> Reader::ExpectedColumns(bool with_region) const {
  std::vector<Column> columns{kSecond, kRegion, kKey, kRequests};
  std::erase_if(columns, [&](Column column) {
    return (column == kRegion && !with_region) || (column == kKey && !needs_.key);
  });
  return columns;
}

std::string Reader::ListColumns(bool with_region) const {
  return fmt::format("second{}{} and requests", with_region ? ", region" : "",
                     needs_.key ? ", key" : "");
}

bool Reader::PlaceNamedColumns(const Fields& fields) {
  std::array<std::optional<std::size_t>, kColumns> found;
  for (std::size_t i = 0; i < fields.size(); ++i) {
    const auto column = ColumnNamed(fields[i]);
    if (column && !found[*column] && (column != kKey || needs_.key)) {
      found[*column] = i;
    } else if (needs_.agent && !found[kKey] && absl::EqualsIgnoreCase(fields[i], kAgent)) {
      found[kKey] = i;
    }
  }
  const std::vector<Column> needed = ExpectedColumns(needs_.region);
  if (!std::all_of(needed.begin(), needed.end(), [&](Column column) { return found[column]; })) {
    return false;
  }
  positions_ = found;
  allows_extra_fields_ = true;
  return true;
}

void Reader::PlaceColumnsInOrder(const Fields& fields) {
  const std::size_t filled = CountFilled(fields);
  const std::vector<Column> columns =
      ExpectedColumns(needs_.region || filled > ExpectedColumns(false).size());
  std::size_t position = 0;
  for (const Column column : columns) {
    while (filled == columns.size() && fields[position].empty()) {
      ++position;
    }
    positions_[column] = position++;
  }
}

Status Reader::ReadFirstLine(const Fields& fields) {
  PlaceColumnsInOrder(fields);
  const auto any_field = [&](const auto& test) {
    return std::any_of(fields.begin(), fields.end(), test);
  };
  const bool has_digits = any_field([](const std::string& field) {
    return field.find_first_of("0123456789") != std::string::npos;
  });
  const bool has_name =
      any_field([](const std::string& field) { return ColumnNamed(field).has_value(); });
  const std::size_t time = *positions_[kSecond];
  if (any_field(IsSpreadsheetError) || ParseMoment(fields[time]) || (has_digits && !has_name)) {
    return ReadRow(fields);
  }
  // The names of a header that is not fully understood must at least fit the assumed order.
  bool fits = CheckFieldCount(fields).ok();
  for (std::size_t i = 0; fits && needs_.key && i < fields.size(); ++i) {
    const auto column = ColumnNamed(fields[i]);
    fits = !column.has_value() || positions_[*column] == i;
  }
  if (fits) {
    return {};
  }
  const std::string needed = ListColumns(needs_.region);
  return InvalidArgument(
      "head", "columns named " + needed,
      fmt::format("line {}: the header has {} columns and does not name all of {}", line_,
                  fields.size(), needed));
}

Status Reader::CheckFieldCount(const Fields& fields) const {
  const std::size_t expected = **std::max_element(positions_.begin(), positions_.end()) + 1;
  bool has_extra = false;
  for (std::size_t i = 0; !allows_extra_fields_ && i < fields.size(); ++i) {
    has_extra = has_extra || (!fields[i].empty() && std::find(positions_.begin(), positions_.end(),
                                                              i) == positions_.end());
  }
  if (fields.size() >= expected && !has_extra) {
    return {};
  }
  const auto* missing = std::find_if(positions_.begin(), positions_.end() - 1,
                                     [&](const auto& place) { return place >= fields.size(); });
  return InvalidArgument(
      NameOf(static_cast<Column>(missing - positions_.begin())),
      ListColumns(positions_[kRegion].has_value()),
      fields.size() == expected
          ? fmt::format("line {}: there is a value in a column that is empty in the first row",
                        line_)
          : fmt::format("line {}: expected {} fields, but found {}{}", line_, expected,
                        fields.size(),
                        has_extra && separator_ == ','
                            ? "; a number with a comma needs quotes, or semicolons between fields"
                            : ""));
}

Status Reader::ReadRow(const Fields& fields) {
  if (Status counted = CheckFieldCount(fields); !counted.ok()) {
    return counted;
  }
  const auto field = [&](Column column) {
    return positions_[column].has_value() ? fields[*positions_[column]] : std::string();
  };
  for (const Column column : {kSecond, kRegion, kKey, kRequests}) {
    if (IsSpreadsheetError(field(column))) {
      return FieldError(column, field(column), "a value",
                        "is a spreadsheet error: correct the cell, or delete the row");
    }
  }
  if (rows_.size() == kDemandRowsMax) {
    return InvalidArgument(
        "rows", fmt::format("{}", kDemandRowsMax),
        fmt::format(
            "line {}: there are more than {} rows; aggregate the rows, or use a part of the file",
            line_, kDemandRowsMax));
  }
  const std::string time = field(kSecond);
  const std::optional<Moment> moment = ParseMoment(time);
  if (!moment.has_value()) {
    return FieldError(kSecond, time, "61, 12:01:01 or 2026-01-31T12:01:01Z", "is not a valid time");
  }
  if (rows_.empty()) {
    demand_.time = moment->time;
  } else if (moment->time != demand_.time) {
    return FieldError(kSecond, time, "the format of the previous rows", "uses a different format");
  }
  const auto region = RegionOf(field(kRegion).empty() ? needs_.default_region : field(kRegion));
  if (!region.ok()) {
    return region.error();
  }
  const auto key = KeyOf(field(kKey));
  if (!key.ok()) {
    return key.error();
  }
  const auto requests = RequestsOf(field(kRequests));
  if (!requests.ok()) {
    return requests.error();
  }
  const std::int64_t second =
      demand_.time == Demand::Time::kTimeOfDay ? AddDay(moment->second, *region) : moment->second;
  rows_.push_back({second, *region, *requests, *key});
  return {};
}

Result<MilliTokens> Reader::RequestsOf(const std::string& text) const {
  const std::optional<double> count = ParseCount(text, separator_);
  if (IsAmbiguous(text, separator_)) {
    return FieldError(kRequests, text, "a number without a thousands separator",
                      "is ambiguous: write it without a thousands separator");
  }
  if (!count.has_value() || *count < 0 || *count > static_cast<double>(kDemandRequestsMax)) {
    return FieldError(kRequests, text, fmt::format("0 to {}", kDemandRequestsMax),
                      !count.has_value() ? "is not a number"
                      : *count < 0       ? "is too low"
                                         : "is too high");
  }
  return static_cast<MilliTokens>(std::llround(*count * kOneToken));
}

Result<std::uint32_t> Reader::KeyOf(const std::string& key) {
  if (key.empty() && needs_.key) {
    return FieldError(kKey, key, "at least one byte", "is empty");
  }
  const auto [entry, is_new] = keys_.emplace(key, static_cast<std::uint32_t>(keys_.size()));
  if (is_new) {
    demand_.keys.push_back(key);
  }
  return entry->second;
}

Result<std::uint32_t> Reader::RegionOf(const std::string& name) {
  if (const auto known = regions_.find(name); known != regions_.end()) {
    return known->second;
  }
  if (name.empty() && needs_.region) {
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
    return InvalidArgument("file", "rows with " + ListColumns(needs_.region),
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
    return std::tie(a.second, a.key, place[a.region]) < std::tie(b.second, b.key, place[b.region]);
  });
  demand_.first = rows_.front().second;
  const std::int64_t last = rows_.back().second - demand_.first;
  if (last >= needs_.seconds_max) {
    return InvalidArgument(
        "second", fmt::format("at most {} seconds", needs_.seconds_max),
        fmt::format("there are {} seconds between the first row and the last", last));
  }
  demand_.seconds = static_cast<std::uint32_t>(last) + 1;
  for (const Row& row : rows_) {
    const Demand::Row next{static_cast<std::uint32_t>(row.second - demand_.first),
                           place[row.region], row.requests, row.key};
    std::vector<Demand::Row>& rows = demand_.rows;
    if (!rows.empty() && rows.back().second == next.second && rows.back().region == next.region &&
        rows.back().key == next.key) {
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

Result<Demand> ParseDemand(std::string_view text, const DemandNeeds& needs) {
  return Reader(needs).Read(text);
}

Result<Demand> ReadDemand(const std::string& path, const DemandNeeds& needs) {
  const auto text = ReadTextFile(path, kDemandBytesMax);
  if (!text.ok()) {
    return text.error();
  }
  auto demand = ParseDemand(*text, needs);
  return demand.ok() ? std::move(demand) : demand.error().WithContext(path);
}

}  // namespace holdfast::quota_sim
