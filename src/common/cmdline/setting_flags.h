// Flags that stand for keys of a settings table. They only collect their texts, so that a program
// can apply them after it has read its configuration file.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/cmdline/command_line.h"
#include "common/settings/settings_table.h"

namespace holdfast::cli {

// The object must live until the command line has been parsed.
class SettingFlags {
 public:
  // Adds the flag that is named after the key, with the help of the table: `tls.client_ca` gives
  // `--tls-client-ca`.
  void Add(Verb& verb, const settings::Setting& setting);
  // Adds a flag with a name and a help text of its own.
  void Add(Verb& verb, const settings::Setting& setting, const std::string& flag,
           const std::string& help);

  // Returns the key and the text of each flag that was given. The values of a list follow an empty
  // one, so that they replace those of the configuration file.
  std::vector<std::pair<std::string, std::string>> Given() const;

 private:
  struct Value {
    std::string key;
    std::optional<std::string> text;
    std::vector<std::string> texts;  // The values of a list.
    std::optional<bool> is_on;       // A boolean flag needs no text, but takes =false.
  };

  void AddFlag(Verb& verb, const settings::Setting& setting, const std::string& key,
               const std::string& flag, const std::string& help);

  std::deque<Value> values_;  // The parser keeps references to the elements.
};

}  // namespace holdfast::cli
