#include "common/settings/settings_table.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/check.h"
#include "common/base/suggest.h"
#include "common/base/value_text.h"

namespace holdfast::settings {
namespace {

bool IsSameKey(std::string_view a, std::string_view b) {
  const auto normalize = [](char c) {
    return c == '-' || c == '.' ? '_' : absl::ascii_tolower(static_cast<unsigned char>(c));
  };
  return std::ranges::equal(a, b, {}, normalize, normalize);
}

// Returns a parser that accepts what `read` accepts, within the range.
template <typename T>
auto RangeParser(T& out, T min, T max, std::optional<T> (*read)(std::string_view)) {
  return [&out, min, max, read](const std::string& text) {
    const std::optional<T> value = read(text);
    if (!value.has_value() || *value < min || *value > max) {
      return OutOfRange();
    }
    out = *value;
    return Status();
  };
}

// Returns the text as TOML comment lines, broken between words.
std::string ToComment(const std::string& text) {
  constexpr std::size_t kWidth = 100;
  std::string comment;
  std::string line = "#";
  for (const absl::string_view word : absl::StrSplit(text, ' ')) {
    if (line.size() + 1 + word.size() > kWidth) {
      comment += std::exchange(line, "#") + '\n';
    }
    line.append(" ").append(word.data(), word.size());
  }
  return comment + line + '\n';
}

}  // namespace

Status OutOfRange() {
  return InvalidArgument("", "", "");
}

std::string QuoteToml(std::string_view text) {
  std::string quoted = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') {
      quoted.append({'\\', c});
    } else if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) {
      quoted += fmt::format("\\u{:04x}", static_cast<unsigned>(c));
    } else {
      quoted += c;
    }
  }
  return quoted + '"';
}

SettingsTable& SettingsTable::Custom(const char* key, std::string range,
                                     std::function<Status(const std::string&)> parse,
                                     const char* help) {
  HF_CHECK(Find(key) == nullptr, "each setting has a key of its own");
  Setting& setting = settings_.emplace_back();
  setting.key = key;
  setting.help = help;
  setting.range = std::move(range);
  setting.parse = std::move(parse);
  return *this;
}

SettingsTable& SettingsTable::Text(const char* key, std::string& out, const char* help) {
  const auto parse = [&out](const std::string& text) {
    out = text;
    return Status();
  };
  Custom(key, "", parse, help);
  settings_.back().print = [&out] { return QuoteToml(out); };
  return *this;
}

SettingsTable& SettingsTable::Texts(const char* key, std::vector<std::string>& out,
                                    const char* help) {
  const auto parse = [&out](const std::string& text) {
    if (text.empty()) {
      out.clear();
    } else if (std::find(out.begin(), out.end(), text) == out.end()) {
      out.push_back(text);
    }
    return Status();
  };
  Custom(key, "", parse, help);
  settings_.back().kind = Setting::Kind::kList;
  return *this;
}

SettingsTable& SettingsTable::Boolean(const char* key, bool& out, const char* help) {
  const auto parse = [&out](const std::string& text) {
    if (text != "true" && text != "false") {
      return OutOfRange();
    }
    out = text == "true";
    return Status();
  };
  Custom(key, "true or false", parse, help);
  settings_.back().kind = Setting::Kind::kBoolean;
  settings_.back().print = [&out] { return out ? "true" : "false"; };
  return *this;
}

SettingsTable& SettingsTable::Time(const char* key, Duration& out, Duration min, Duration max,
                                   const char* help) {
  Custom(key, FormatDuration(min) + " .. " + FormatDuration(max),
         RangeParser(out, min, max, ParseDuration), help);
  settings_.back().kind = Setting::Kind::kTime;
  settings_.back().print = [&out] { return QuoteToml(FormatDuration(out)); };
  return *this;
}

SettingsTable& SettingsTable::Bytes(const char* key, std::uint64_t& out, std::uint64_t min,
                                    std::uint64_t max, const char* help) {
  Custom(key, FormatBytes(min) + " .. " + FormatBytes(max), RangeParser(out, min, max, ParseBytes),
         help);
  settings_.back().print = [&out] { return QuoteToml(FormatBytes(out)); };
  return *this;
}

SettingsTable& SettingsTable::Count(const char* key, std::uint64_t& out, std::uint64_t min,
                                    std::uint64_t max, const char* help) {
  Custom(key, fmt::format("{} .. {}", min, max), RangeParser(out, min, max, ParseCount), help);
  settings_.back().print = [&out] { return std::to_string(out); };
  return *this;
}

SettingsTable& SettingsTable::Choice(const char* key, std::string& out,
                                     std::vector<std::string> words, const char* help) {
  std::string range = fmt::format("{}", fmt::join(words, " or "));
  auto parse = [&out, allowed = std::move(words)](const std::string& text) {
    std::string word = absl::AsciiStrToLower(text);
    if (std::find(allowed.begin(), allowed.end(), word) == allowed.end()) {
      return OutOfRange();
    }
    out = std::move(word);
    return Status();
  };
  Custom(key, std::move(range), std::move(parse), help);
  settings_.back().print = [&out] { return QuoteToml(out); };
  return *this;
}

const Setting* SettingsTable::Find(std::string_view key) const {
  const auto found = std::find_if(settings_.begin(), settings_.end(), [&](const Setting& setting) {
    return IsSameKey(setting.key, key);
  });
  return found == settings_.end() ? nullptr : &*found;
}

Status SettingsTable::Set(std::string_view key, const std::string& text) const {
  const Setting* setting = Find(key);
  if (setting == nullptr) {
    std::vector<std::string> keys;
    for (const Setting& known : settings_) {
      keys.push_back(known.key);
    }
    return InvalidArgument(std::string(key), "a known option",
                           fmt::format("there is no option {}{}", key, DidYouMean(key, keys)));
  }
  Status parsed = setting->parse(text);
  if (parsed.ok() || !parsed.error().message.empty()) {
    return parsed;
  }
  const bool lacks_unit = setting->kind == Setting::Kind::kTime && ParseCount(text).has_value();
  return InvalidArgument(std::string(key), setting->range,
                         fmt::format("option {} is \"{}\", but must be {}{}", key, text,
                                     setting->range, lacks_unit ? ", including the unit" : ""));
}

std::string SettingsTable::ToToml() const {
  std::string text;
  std::string_view section;
  for (const Setting& setting : settings_) {
    HF_CHECK(setting.print != nullptr, "a table with a custom setting is not printed");
    const std::string_view key = setting.key;
    const std::size_t dot = key.find('.');
    const std::string_view table = dot == std::string_view::npos ? "" : key.substr(0, dot);
    if (table != section) {
      HF_CHECK(!table.empty(), "TOML cannot return to the top level after a table");
      text += fmt::format("\n[{}]\n", table);
      section = table;
    }
    text += ToComment(setting.help);
    if (!setting.range.empty()) {
      text += fmt::format("# Allowed values: {}.\n", setting.range);
    }
    text += fmt::format("{} = {}\n", table.empty() ? key : key.substr(dot + 1), setting.print());
  }
  return text;
}

}  // namespace holdfast::settings
