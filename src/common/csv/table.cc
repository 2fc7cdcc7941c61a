// Finds the separator and the header of a table, and checks the shape of its rows.
#include "common/csv/table.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/check.h"
#include "common/base/text.h"
#include "common/csv/cell.h"

namespace holdfast::csv {
namespace {

constexpr std::string_view kSeparators = ",;\t|";

std::string NormalizeName(std::string_view name) {
  std::string plain;
  while (!(name = TrimBlanks(name)).empty()) {
    if (std::ispunct(static_cast<unsigned char>(name.front())) == 0) {
      plain += name.front();
    }
    name.remove_prefix(1);
  }
  return Lower(plain);
}

// Returns the positions in `header` that could be `column`.
std::vector<std::size_t> FindColumn(const Row& header, const Column& column) {
  HF_CHECK(!column.names.empty(), "a column has a name");
  std::vector<std::string> names(column.names.size());
  std::transform(column.names.begin(), column.names.end(), names.begin(), NormalizeName);
  std::vector<std::size_t> preferred;
  std::vector<std::size_t> others;
  for (std::size_t i = 0; i < header.cells.size(); ++i) {
    const auto name = std::find(names.begin(), names.end(), NormalizeName(header.cells[i]));
    if (name != names.end() && !header.cells[i].empty()) {
      (name == names.begin() ? preferred : others).push_back(i);
    }
  }
  return preferred.empty() ? others : preferred;
}

// Returns the names of the required columns that `header` lacks.
std::vector<std::string> FindMissing(const Row& header, const std::vector<Column>& columns) {
  std::vector<std::string> missing;
  for (const Column& column : columns) {
    if (column.required && FindColumn(header, column).empty()) {
      missing.push_back(QuoteCell(column.names.front()));
    }
  }
  return missing;
}

// Returns the separator that a line such as "sep=;" declares, or else all usual separators.
std::string_view GetSeparators(std::string_view first_line) {
  first_line.remove_prefix(first_line.starts_with('"') ? 1 : 0);
  const bool declares =
      first_line.size() >= 5 && Lower(first_line.substr(0, 4)) == "sep=" && first_line[4] != '"';
  return declares ? first_line.substr(4, 1) : kSeparators;
}

// Returns whether two cells could be the halves of a number such as 1,234.
bool IsSplitNumber(const std::string& left, const std::string& right) {
  return HasGroups(left + ',' + right, ',');
}

}  // namespace

Table::Table(Reader reader, char separator, Row header)
    : reader_(reader), separator_(separator), header_(std::move(header)) {}

Result<Table> Table::Open(std::string_view text, const std::vector<Column>& columns) {
  if (TrimBlanks(text).empty()) {
    return InvalidArgument("file", "a header and rows", "the file is empty");
  }
  std::string_view rest = text;
  const std::string_view separators = GetSeparators(TakeLine(rest));
  std::vector<std::string> fewest_missing = FindMissing(Row(), columns);
  HF_CHECK(!fewest_missing.empty(), "the header is recognized by its required columns");
  const std::string needed = fmt::format("{}", fmt::join(fewest_missing, " and "));
  std::string message = "no header names the columns " + needed;
  // Each line is tried by itself, so that a stray quote in a title cannot hide the header.
  for (std::size_t line = 1; line <= kHeaderLinesMax && !text.empty(); ++line, TakeLine(text)) {
    for (const char separator : separators) {
      constexpr std::size_t kHeaderBytesMax = 64 << 10U;
      Row header = Reader(text.substr(0, kHeaderBytesMax), separator, line).Next();
      std::vector<std::string> missing = FindMissing(header, columns);
      if (missing.empty() && header.defect == nullptr) {
        Reader reader(text, separator, line);
        header = reader.Next();
        Table table(reader, separator, std::move(header));
        const Status placed = table.PlaceColumns(columns);
        return placed.ok() ? Result<Table>(std::move(table)) : placed.error();
      }
      if (missing.size() < fewest_missing.size()) {
        message = missing.empty() ? fmt::format("line {}: {}", line, header.defect)
                                  : fmt::format("line {}: the header has no column {}", line,
                                                fmt::join(missing, " or "));
        fewest_missing = std::move(missing);
      }
    }
  }
  return InvalidArgument("header", "columns named " + needed, message);
}

Status Table::PlaceColumns(const std::vector<Column>& columns) {
  for (const Column& column : columns) {
    const std::vector<std::size_t> found = FindColumn(header_, column);
    if (found.size() > 1) {
      return InvalidArgument(
          "header", "each column once",
          fmt::format("line {}: both {} and {} could be the column {}", header_.line,
                      QuoteCell(header_.cells[found[0]]), QuoteCell(header_.cells[found[1]]),
                      QuoteCell(column.names.front())));
    }
    positions_.push_back(found.empty() ? std::nullopt : std::optional(found.front()));
  }
  return {};
}

Status Table::CheckShape(const Row& row) const {
  if (row.defect != nullptr) {
    return InvalidArgument("file", "CSV", fmt::format("line {}: {}", row.line, row.defect));
  }
  if (row.cells.size() <= header_.cells.size()) {
    return {};
  }
  // Further empty cells are harmless, unless a number with a comma has pushed them there.
  const bool split = separator_ == ',' && std::adjacent_find(row.cells.begin(), row.cells.end(),
                                                             IsSplitNumber) != row.cells.end();
  if (!split && std::all_of(row.cells.begin() + std::ssize(header_.cells), row.cells.end(),
                            [](const std::string& cell) { return cell.empty(); })) {
    return {};
  }
  return InvalidArgument(
      "file", "as many cells as the header has",
      fmt::format("line {}: the row has {} cells, but the header has {}; a cell that contains {} "
                  "needs quotes",
                  row.line, row.cells.size(), header_.cells.size(), QuoteCell({&separator_, 1})));
}

Result<std::optional<Row>> Table::Next() {
  while (!reader_.done()) {
    const Row row = reader_.Next();
    if (const Status shaped = CheckShape(row); !shaped.ok()) {
      return shaped.error();
    }
    if (row.IsBlank() || row.cells == header_.cells) {
      continue;
    }
    Row wanted;
    wanted.line = row.line;
    for (const std::optional<std::size_t>& position : positions_) {
      std::string_view cell;
      if (position.has_value() && *position < row.cells.size()) {
        cell = row.cells[*position];
      }
      // Some programs write ="007", which keeps a spreadsheet from dropping the zeros.
      if (cell.starts_with("=\"") && cell.find('"', 2) == cell.size() - 1) {
        cell = TrimBlanks(cell.substr(2, cell.size() - 3));
      }
      wanted.cells.emplace_back(cell);
    }
    return std::optional(std::move(wanted));
  }
  return std::optional<Row>();
}

std::vector<std::string> Table::GetIgnoredNames() const {
  std::vector<std::string> names;
  for (std::size_t i = 0; i < header_.cells.size(); ++i) {
    if (!header_.cells[i].empty() && std::count(positions_.begin(), positions_.end(), i) == 0) {
      names.push_back(header_.cells[i]);
    }
  }
  return names;
}

}  // namespace holdfast::csv
