// Reads the value of one cell, in the notations that spreadsheets use.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "holdfast/result.h"

namespace holdfast::csv {

// Removes white space from both ends, including the invisible characters that come with pasted
// text: no-break spaces, zero-width spaces, marks of the direction and byte order marks.
std::string_view TrimBlanks(std::string_view text);

// Returns whether a cell holds what a spreadsheet shows for a failed formula, such as #N/A, #DIV/0!
// or #NAME?, in any language.
bool IsSpreadsheetError(std::string_view cell);

// Returns whether a cell looks like 4.00638E+12, which is how a spreadsheet saves a long number
// such as a barcode. Its last digits are lost.
bool IsRoundedNumber(std::string_view cell);

// Returns whether a cell labels a row that sums up other rows, as "Total:" does.
bool IsSumLabel(std::string_view cell);

// Returns the text of a cell that Writer::ExactText() may have written. An apostrophe at the start
// marks text, as in a spreadsheet. After it, \xNN stands for a byte.
std::string ReadExactText(std::string_view cell);

// Returns whether the text looks like "1,234,567" with `between` as its thousands separator.
bool HasGroups(std::string_view text, char between);

// Parses "1234", "-5", "12.0", "12,00", "1 234", "1'234", "1,234.00" or "1.234.567". One mark
// before three digits can be a decimal or a thousands separator. It is refused, unless
// `decimal_mark` says which of '.' and ',' is the decimal separator; zero means that this is not
// known. The message of an error continues a sentence about the cell, as in "is not a whole
// number".
Result<std::int64_t> ParseWholeNumber(std::string_view cell, char decimal_mark);
// Accepts the same notations for a number that may have decimals, and returns it as "-1234.5".
Result<std::string> NormalizeNumber(std::string_view cell, char decimal_mark);

// Returns the cell in quotes for a message. A long cell is cut short.
std::string QuoteCell(std::string_view cell);

}  // namespace holdfast::csv
