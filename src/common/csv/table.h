// Reads the named columns of a table as a spreadsheet saved it. The header may follow a `sep=` line
// and title rows, and the separator is the one with which the header can be read.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/csv/reader.h"
#include "holdfast/result.h"

namespace holdfast::csv {

// The header must be within this many lines of the start.
inline constexpr std::size_t kHeaderLinesMax = 100;

// A column that the caller wants. Names are compared without case, blanks and ASCII punctuation.
struct Column {
  // The first name is preferred. The others count only if the header does not have it.
  std::vector<std::string> names;
  bool required = false;
};

class Table {
 public:
  // Finds the header. `text` comes from DecodeText(), and must outlive the table.
  static Result<Table> Open(std::string_view text, const std::vector<Column>& columns);

  // Returns the next row with one cell for each wanted column, or nothing at the end. A column that
  // the file lacks gives empty cells. Blank rows and copies of the header are skipped. An error
  // names the line, and reading can continue after it.
  Result<std::optional<Row>> Next();

  char separator() const { return separator_; }
  // Returns whether the file has the wanted column with this index.
  bool HasColumn(std::size_t column) const { return positions_.at(column).has_value(); }
  // Returns the names in the header that belong to no wanted column.
  std::vector<std::string> GetIgnoredNames() const;

 private:
  Table(Reader reader, char separator, Row header);
  Status PlaceColumns(const std::vector<Column>& columns);
  Status CheckShape(const Row& row) const;

  Reader reader_;
  char separator_;
  Row header_;
  // For each wanted column, its position in the file, if it has one.
  std::vector<std::optional<std::size_t>> positions_;
};

}  // namespace holdfast::csv
