// The properties of the reader and the writer.
#include "common/csv/properties.h"

#include <string>

#include "common/base/check.h"
#include "common/base/escape.h"
#include "common/base/utf8.h"
#include "common/csv/cell.h"
#include "common/csv/encoding.h"
#include "common/csv/table.h"
#include "common/csv/writer.h"

namespace holdfast::csv {
namespace {

void CheckTable(const std::string& text) {
  Result<Table> table = Table::Open(text, {{{"a"}, true}, {{"b", "c"}, false}});
  if (!table.ok()) {
    HF_CHECK(IsPrintable(table.error().message), "a message is one printable line");
    return;
  }
  const std::size_t lines = CountLineBreaks(text) + 1;
  for (std::size_t line = 0;;) {
    const Result<std::optional<Row>> row = table->Next();
    if (!row.ok()) {
      HF_CHECK(row.error().message.starts_with("line "), "an error names its line");
      continue;
    }
    if (!row->has_value()) {
      return;
    }
    HF_CHECK((*row)->line > line && (*row)->line <= lines, "lines are counted");
    line = (*row)->line;
    HF_CHECK((*row)->cells.size() == 2 && IsUtf8((*row)->cells[0]), "cells are whole characters");
  }
}

std::string WithoutApostrophes(std::string text) {
  std::erase(text, '\'');
  return text;
}

void CheckNoFormula(std::string_view file, char assumed) {
  for (Reader other(file, assumed); !other.done();) {
    for (const std::string& cell : other.Next().cells) {
      HF_CHECK(cell.find_first_of("=+-@") != 0, "no cell is a formula, with any separator");
    }
  }
}

void CheckWritten(std::string_view text, char separator) {
  Writer writer(separator);
  writer.Text("x").Text(text).Number(1).EndRow();
  const std::string file = writer.Take();
  Reader reader(file, separator);
  const Row row = reader.Next();
  HF_CHECK(reader.done() && row.defect == nullptr && row.cells.size() == 3, "text stays one cell");
  HF_CHECK(TrimBlanks(WithoutApostrophes(row.cells[1])) ==
               TrimBlanks(WithoutApostrophes(EscapeDocument(text))),
           "only apostrophes are added");
  for (const char assumed : {',', ';', '\t'}) {
    CheckNoFormula(file, assumed);
  }
}

void CheckExact(std::string_view text, char separator) {
  Writer writer(separator);
  writer.Text("x").ExactText(text).Number(1).EndRow();
  const std::string file = writer.Take();
  const Row row = Reader(file, separator).Next();
  HF_CHECK(row.cells.size() == 3 && ReadExactText(row.cells[1]) == text, "exact text is restored");
  for (const char assumed : {',', ';', '\t'}) {
    CheckNoFormula(file, assumed);
  }
}

void CheckNumber(std::string_view cell) {
  const Result<std::int64_t> guessed = ParseWholeNumber(cell, 0);
  for (const char mark : {'.', ','}) {
    const Result<std::int64_t> known = ParseWholeNumber(cell, mark);
    HF_CHECK(!guessed.ok() || !known.ok() || *guessed == *known, "a guess is never wrong");
  }
}

}  // namespace

void CheckProperties(std::string_view bytes) {
  const Result<std::string> text = DecodeText(bytes);
  if (text.ok()) {
    HF_CHECK(IsUtf8(*text), "decoded text is UTF-8");
    CheckTable(*text);
    CheckTable("a;b\n" + *text);
  }
  for (const char separator : {',', ';', '\t'}) {
    CheckWritten(bytes, separator);
    CheckExact(bytes, separator);
  }
  CheckNumber(bytes);
}

}  // namespace holdfast::csv
