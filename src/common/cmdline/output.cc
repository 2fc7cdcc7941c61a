#include "common/cmdline/output.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <ctime>
#include <string_view>
#include <system_error>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/base/escape.h"
#include "common/base/lock_name.h"
#include "common/base/overloaded.h"
#include "common/cmdline/quota_text.h"
#include "common/json/writer.h"

namespace holdfast::cli {
namespace {

const char* program_name = "holdfast";

constexpr std::string_view kMillis = "_ms";
constexpr std::string_view kThousandths = "_milli";

std::string ValidUtf8(std::string_view text) {
  return json::ReplaceInvalidUtf8(text, json::Replacement::kPerSequence);
}

// Objects are three deep at most: answer, holder, metadata.
void WriteObject(const Object& object, json::JsonWriter& out);  // NOLINT(misc-no-recursion)

void WriteValue(const Value& value, json::JsonWriter& out) {  // NOLINT(misc-no-recursion)
  std::visit(Overloaded{
                 [&](bool flag) { out.Bool(flag); },
                 [&](std::int64_t number) { out.Integer(number); },
                 [&](std::uint64_t number) { out.Unsigned(number); },
                 // fmt sometimes chooses other digits than the released output has.
                 [&](double number) { out.Raw(nlohmann::json(number).dump()); },
                 [&](const std::string& text) { out.String(ValidUtf8(text)); },
                 [&](const Object& object) { WriteObject(object, out); },
                 [&](const std::vector<Object>& list) {
                   out.BeginArray();
                   for (const Object& item : list) {
                     WriteObject(item, out);
                   }
                   out.EndArray();
                 },
             },
             value.data);
}

// A repeated key is written once, at its first position and with its last value.
void WriteObject(const Object& object, json::JsonWriter& out) {  // NOLINT(misc-no-recursion)
  out.BeginObject();
  for (auto field = object.begin(); field != object.end(); ++field) {
    const auto has_same_key = [&](const Field& other) { return other.key == field->key; };
    if (std::none_of(object.begin(), field, has_same_key)) {
      out.Name(ValidUtf8(field->key));
      WriteValue(std::find_if(object.rbegin(), object.rend(), has_same_key)->value, out);
    }
  }
  out.EndObject();
}

bool Counts(const Field& field, std::string_view unit) {
  return field.key.size() > unit.size() && field.key.ends_with(unit) &&
         (std::holds_alternative<std::int64_t>(field.value.data) ||
          std::holds_alternative<std::uint64_t>(field.value.data));
}

std::string Label(const Field& field) {
  // JSON keeps the released name of this flag, but people get the usual word.
  if (field.key == "sound" && std::holds_alternative<bool>(field.value.data)) {
    return "healthy";
  }
  const std::size_t unit = Counts(field, kMillis)        ? kMillis.size()
                           : Counts(field, kThousandths) ? kThousandths.size()
                                                         : 0;
  return EscapeLine(field.key.substr(0, field.key.size() - unit));  // Users name metadata keys.
}

template <typename Number>
std::string ShowNumber(const Field& field, Number number) {
  if (Counts(field, kMillis)) {
    return ShowDuration(Millis(static_cast<std::int64_t>(number)));
  }
  if (Counts(field, kThousandths)) {
    const auto amount = static_cast<MilliTokens>(number);
    return Label(field).ends_with("rate") ? ShowRate(amount) : ShowTokens(amount);
  }
  return std::to_string(number);
}

std::string LineOf(const Object& object);  // NOLINT(misc-no-recursion)

std::string TextOf(const Field& field) {  // NOLINT(misc-no-recursion)
  return std::visit(
      Overloaded{
          [](bool flag) -> std::string { return flag ? "yes" : "no"; },
          [&](std::int64_t number) { return ShowNumber(field, number); },
          [&](std::uint64_t number) { return ShowNumber(field, number); },
          [](double number) { return fmt::format("{:.1f}", number); },
          [&](const std::string& text) {
            return EscapeLine(field.key == "resource" ? ReadableLockName(text) : text);
          },
          [](const Object& object) { return LineOf(object); },
          [](const std::vector<Object>& list) { return std::to_string(list.size()); },
      },
      field.value.data);
}

// Flags that say no and texts that say nothing are not worth a place.
bool IsIdle(const Field& field) {
  const bool* flag = std::get_if<bool>(&field.value.data);
  const std::string* text = std::get_if<std::string>(&field.value.data);
  const Object* object = std::get_if<Object>(&field.value.data);
  return (flag != nullptr && !*flag) || (text != nullptr && text->empty()) ||
         (object != nullptr && object->empty());
}

std::string LineOf(const Object& object) {  // NOLINT(misc-no-recursion)
  std::string line;
  for (const Field& field : object) {
    if (!field.json_only && !IsIdle(field)) {
      line += fmt::format("{}{}={}", line.empty() ? "" : " ", Label(field), TextOf(field));
    }
  }
  return line;
}

// Bytes that start a character: good enough as the width of a column.
std::size_t Width(const std::string& text) {
  return static_cast<std::size_t>(std::count_if(text.begin(), text.end(), [](char c) {
    return (static_cast<unsigned char>(c) & 0xc0U) != 0x80U;
  }));
}

std::string Padded(const std::string& text, std::size_t width) {
  return text + std::string(width - std::min(width, Width(text)), ' ');
}

// 0: no terminal, or it does not say.
std::size_t TerminalColumns() {
  winsize size{};
  return isatty(STDOUT_FILENO) != 0 && ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 ? size.ws_col
                                                                                    : 0;
}

// A row that breaks is hard to read; `-o json` and a pipe have all of it.
std::string CutTo(std::size_t columns, std::string line) {
  if (columns == 0 || Width(line) <= columns) {
    return line;
  }
  while (Width(line) >= columns) {
    line.pop_back();
  }
  return line + "\u2026";
}

std::string TableOf(const std::vector<Object>& list) {
  std::vector<std::vector<std::string>> rows(1);
  for (const Object& item : list) {
    std::vector<std::string> row(rows.front().size());
    for (const Field& field : item) {
      if (field.json_only) {
        continue;
      }
      auto& labels = rows.front();
      const auto found = std::find(labels.begin(), labels.end(), Label(field));
      const auto column = static_cast<std::size_t>(found - labels.begin());
      if (found == labels.end()) {
        labels.push_back(Label(field));
        row.emplace_back();
      }
      row[column] = TextOf(field);
    }
    rows.push_back(std::move(row));
  }
  std::vector<std::size_t> widths(rows.front().size());
  for (const auto& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i) {
      widths[i] = std::max(widths[i], Width(row[i]));
    }
  }
  std::string text;
  const std::size_t columns = TerminalColumns();
  for (const auto& row : rows) {
    std::string line = "  ";
    for (std::size_t i = 0; i < row.size(); ++i) {
      line += Padded(row[i], widths[i]) + "  ";
    }
    text += CutTo(columns, line.substr(0, line.find_last_not_of(' ') + 1)) + "\n";
  }
  return text;
}

std::string RowsOf(const Object& object, const std::string& indent) {  // NOLINT(misc-no-recursion)
  std::size_t width = 0;
  for (const Field& field : object) {
    width = std::max(width, Label(field).size());
  }
  std::string text;
  for (const Field& field : object) {
    if (field.json_only) {
      continue;
    }
    if (const auto* list = std::get_if<std::vector<Object>>(&field.value.data)) {
      text += indent + Label(field) + (list->empty() ? ": none\n" : ":\n" + TableOf(*list));
    } else if (const auto* inner = std::get_if<Object>(&field.value.data)) {
      text += inner->empty() ? "" : indent + Label(field) + ":\n" + RowsOf(*inner, indent + "  ");
    } else if (const auto* words = std::get_if<std::string>(&field.value.data);
               words == nullptr || !words->empty()) {
      text += indent + Padded(Label(field), width) + "  " + TextOf(field) + "\n";
    }
  }
  return text;
}

}  // namespace

Value::Value(bool flag) : data(flag) {}
Value::Value(std::int32_t number) : data(std::int64_t{number}) {}
Value::Value(std::int64_t number) : data(number) {}
Value::Value(std::uint32_t number) : data(std::uint64_t{number}) {}
Value::Value(std::uint64_t number) : data(number) {}
Value::Value(double number) : data(number) {}
Value::Value(const char* text) : data(std::string(text)) {}
Value::Value(std::string text) : data(std::move(text)) {}
Value::Value(Object object) : data(std::move(object)) {}
Value::Value(std::vector<Object> list) : data(std::move(list)) {}
Value::Value(const Value& other) = default;
Value::Value(Value&& other) noexcept = default;
Value& Value::operator=(const Value& other) = default;
Value& Value::operator=(Value&& other) noexcept = default;
Value::~Value() = default;

std::string ToJson(const Object& object) {
  json::JsonWriter out(json::ShortEscapes::kAll);
  WriteObject(object, out);
  return EscapeDocument(out.Take());
}

std::string ToLine(const Object& object) {
  const auto named = std::min<std::size_t>(2, object.size());
  std::string line;
  for (std::size_t i = 0; i < named; ++i) {
    const std::string text = TextOf(object[i]);
    line += text.empty() ? "" : text + "  ";
  }
  line += LineOf(Object(object.begin() + static_cast<std::ptrdiff_t>(named), object.end()));
  return line.substr(0, line.find_last_not_of(' ') + 1);
}

std::string ShowDuration(Duration duration) {
  const std::int64_t millis = ToMillis(duration);
  if (millis < 1000) {
    return fmt::format("{}ms", millis);
  }
  if (millis < 60'000) {
    std::string seconds = fmt::format("{}.{:03}", millis / 1000, millis % 1000);
    seconds.erase(seconds.find_last_not_of('0') + 1);
    if (seconds.back() == '.') {
      seconds.pop_back();
    }
    return seconds + "s";
  }
  const std::int64_t seconds = millis / 1000;
  if (seconds < 3600) {
    return fmt::format("{}m {}s", seconds / 60, seconds % 60);
  }
  return fmt::format("{}h {}m", seconds / 3600, seconds / 60 % 60);
}

void PrintRaw(const std::string& text) {
  const std::string escaped = EscapeDocument(text);
  std::fwrite(escaped.data(), 1, escaped.size(), stdout);
  std::fflush(stdout);
}

void ClearScreen() {
  std::fputs("\x1b[H\x1b[2J", stdout);
}

void PrintNotice(Format format, const std::string& sentence, const Object& object) {
  const std::string line = format == Format::kJson
                               ? ToJson(object)
                               : std::string(program_name) + ": " + EscapeLine(sentence);
  std::fputs((line + "\n").c_str(), stderr);
}

void PrintNotice(const std::string& sentence) {
  PrintNotice(Format::kText, sentence, {});
}

void Print(Format format, const Object& answer) {
  PrintRaw(format == Format::kJson ? ToJson(answer) + "\n" : RowsOf(answer, ""));
}

void PrintLine(Format format, const Object& item) {
  PrintRaw((format == Format::kJson ? ToJson(item) : ToLine(item)) + "\n");
}

void NameProgram(const char* name) {
  program_name = name;
}

Object ErrorAnswer(const Error& error) {
  return {{"error", Object{{"code", ErrorCodeName(error.code)},
                           {"message", error.message},
                           {"field", error.field},
                           {"limit", error.limit}}}};
}

void PrintErrorNotice(Format format, const Error& error) {
  if (format == Format::kJson) {
    PrintNotice(format, {}, ErrorAnswer(error));
  } else {
    PrintError(format, error);
  }
}

void PrintError(Format format, const Error& error, const Object& more) {
  if (format == Format::kJson) {
    Object answer = ErrorAnswer(error);
    answer.insert(answer.end(), more.begin(), more.end());
    Print(format, answer);
    return;
  }
  std::string text = std::string(program_name) + ": " + EscapeLine(error.message);
  if (!error.field.empty()) {
    text += fmt::format(" (field={}, limit={})", EscapeLine(error.field), EscapeLine(error.limit));
  }
  text += "\n" + RowsOf(more, "");
  std::fwrite(text.data(), 1, text.size(), stderr);
}

Status WriteFile(const std::string& path, const std::string& content) {
  std::FILE* file = std::fopen(path.c_str(), "we");
  bool written =
      file != nullptr && std::fwrite(content.data(), 1, content.size(), file) == content.size();
  written = (file == nullptr || std::fclose(file) == 0) && written;
  if (!written) {
    return Error{ErrorCode::kIo,
                 fmt::format("cannot write {}: {}", path, std::generic_category().message(errno)),
                 "", ""};
  }
  return {};
}

}  // namespace holdfast::cli
