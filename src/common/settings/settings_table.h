// The settings of a program, declared once: key, meaning, range, and the variable that receives the
// value. The same table reads a TOML file's values, `--set KEY=VALUE` and flags (see
// common/cmdline/setting_flags.h), and prints the configuration.
//
// A table refers to the variables of one configuration, which must outlive it.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::settings {

struct Setting {
  // A setting of the kind kList can be given several times, and keeps each value.
  enum class Kind { kBoolean, kTime, kList, kOther };

  std::string key;  // "tls.client_ca" is `client_ca` below `[tls]` in a file.
  std::string help;
  std::string range;  // The allowed values in words, or empty if any text is allowed.
  Kind kind = Kind::kOther;
  // Stores the value. An error without a message means that the value is outside of `range`.
  std::function<Status(const std::string&)> parse;
  // Returns the current value in TOML. It is null for a setting that was added with Custom() or
  // Texts().
  std::function<std::string()> print;
};

// Each method adds one setting and returns the table. Ranges include both ends.
class SettingsTable {
 public:
  SettingsTable& Text(const char* key, std::string& out, const char* help);
  // Adds each value to `out`, unless it is there already. An empty value removes all earlier ones.
  SettingsTable& Texts(const char* key, std::vector<std::string>& out, const char* help);
  SettingsTable& Boolean(const char* key, bool& out, const char* help);
  // Takes a number with a unit, such as 200ms or 1m30s.
  SettingsTable& Time(const char* key, Duration& out, Duration min, Duration max, const char* help);
  // Takes a number of bytes, or one with a unit such as 64KiB.
  SettingsTable& Bytes(const char* key, std::uint64_t& out, std::uint64_t min, std::uint64_t max,
                       const char* help);
  SettingsTable& Count(const char* key, std::uint64_t& out, std::uint64_t min, std::uint64_t max,
                       const char* help);
  // Takes one of `words` in any case, and stores it in lower case.
  SettingsTable& Choice(const char* key, std::string& out, std::vector<std::string> words,
                        const char* help);
  // Takes a value with a syntax of its own. `parse` returns OutOfRange() or an error with a
  // message.
  SettingsTable& Custom(const char* key, std::string range,
                        std::function<Status(const std::string&)> parse, const char* help);

  // Sets one value. Keys match in any case, and '.', '-' and '_' are equivalent in them. An unknown
  // key or a bad value gives kInvalidArgument, with the key as the field.
  Status Set(std::string_view key, const std::string& text) const;
  // Returns the setting with this key, or null.
  const Setting* Find(std::string_view key) const;
  // Returns a TOML document with every value, its meaning and its range. Keys with a dot must have
  // been added after all others, and grouped by their first part. The table must have no custom
  // setting.
  std::string ToToml() const;

  const std::vector<Setting>& settings() const { return settings_; }

 private:
  std::vector<Setting> settings_;
};

// The error that a parser returns to let the table name the key, the value and the range.
Status OutOfRange();

// Returns the text as a TOML string, with its quotes.
std::string QuoteToml(std::string_view text);

}  // namespace holdfast::settings
