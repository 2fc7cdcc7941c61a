#include "service/cluster/setup/config_edits.h"

#include <algorithm>
#include <array>
#include <sstream>

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <toml++/toml.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/settings/settings_table.h"

namespace holdfast::cluster {
namespace {

constexpr std::string_view kIdentityPrefix = "identity.";
// Releases up to 0.4.0 wrote these into every machine's file. They have no effect.
constexpr std::array kRetiredSettings = {"initial_feature_level", "cluster.permit_file"};

struct ParsedConfig {
  TextMap values;
  // The index of the first line of each setting, and of each table, whose key ends with a dot.
  std::map<std::string, std::ptrdiff_t> lines;
};

std::string TableOfKey(const std::string& key) {
  return key.substr(0, key.rfind('.') + 1);
}

bool IsIdentityName(const std::string& key) {
  return key.starts_with(kIdentityPrefix) && key.ends_with(".name");
}

std::string FormatValue(const toml::node& node) {
  std::vector<std::string> items;
  if (const toml::array* array = node.as_array()) {
    std::transform(array->begin(), array->end(), std::back_inserter(items), FormatValue);
    return fmt::format("[{}]", fmt::join(items, ", "));
  }
  if (const toml::table* table = node.as_table()) {
    for (const auto& [key, value] : *table) {
      items.push_back(fmt::format("{} = {}", key.str(), FormatValue(value)));
    }
    return fmt::format("{{ {} }}", fmt::join(items, ", "));
  }
  std::ostringstream text;
  text << toml::toml_formatter(node, toml::format_flags::none);
  return node.is_string() ? settings::QuoteToml(node.as_string()->get()) : text.str();
}

void CollectSettings(const std::string& prefix, const toml::table& table, ParsedConfig& parsed) {
  parsed.lines[prefix] = table.source().begin.line - 1;
  for (const auto& [name, node] : table) {
    const std::string key = prefix + std::string(name.str());
    if (key == "identity" && node.is_array_of_tables()) {
      for (const toml::node& item : *node.as_array()) {
        const toml::table& identity = *item.as_table();
        CollectSettings(fmt::format("identity.{}.", identity["name"].value_or("")), identity,
                        parsed);
      }
    } else if (prefix.empty() && node.is_table()) {
      CollectSettings(key + ".", *node.as_table(), parsed);
    } else {
      parsed.values[key] = FormatValue(node);
      parsed.lines[key] = node.source().begin.line - 1;
    }
  }
}

Result<ParsedConfig> ParseConfig(const std::string& text) {
  ParsedConfig parsed;
  try {
    CollectSettings("", toml::parse(text), parsed);
  } catch (const toml::parse_error& error) {
    return InvalidArgument(
        "config", "TOML 1.0",
        fmt::format("line {}: {}", error.source().begin.line, error.description()));
  }
  return parsed;
}

// A number sign begins a comment only if the text before it is a whole statement.
std::string ReplaceValue(const std::string& statement, const std::string& value) {
  std::size_t end = statement.find('#');
  while (end != std::string::npos && !ParseConfig(statement.substr(0, end)).ok()) {
    end = statement.find('#', end + 1);
  }
  end = statement.substr(0, end).find_last_not_of(" \t\r") + 1;
  return statement.substr(0, statement.find('=')) + "= " + value + statement.substr(end);
}

// It assumes one statement for each setting, below a table's header. The caller checks the result.
std::string ChangeSetting(const std::string& text, const ParsedConfig& parsed,
                          const std::string& key, const std::optional<std::string>& value) {
  std::vector<std::string> lines = absl::StrSplit(text, '\n');
  const std::string table = TableOfKey(key);
  const auto line_of = [&](const std::string& name) {
    return lines.begin() + parsed.lines.at(name);
  };
  const std::string added = key.substr(table.size()) + " = " + value.value_or("");
  if (!parsed.lines.contains(table)) {
    const std::string name = IsIdentityName(key) ? "[identity]" : table.substr(0, table.size() - 1);
    return fmt::format("{}\n[{}]\n{}\n", text, name, added);
  }
  if (!parsed.lines.contains(key)) {
    // A table's name stays first, and so do the comments at the top of the file.
    const auto after = parsed.lines.contains(table + "name")                ? table + "name"
                       : table.empty() && parsed.lines.contains("data_dir") ? "data_dir"
                                                                            : table;
    lines.insert(after.empty() ? lines.begin() : line_of(after) + 1, added);
    return absl::StrJoin(lines, "\n");
  }
  const auto line = line_of(key);
  while (line + 1 != lines.end() && !ParseConfig(*line + "\n").ok()) {
    *line += "\n" + line[1];
    lines.erase(line + 1);
  }
  if (value.has_value()) {
    *line = ReplaceValue(*line, *value);
  } else {
    lines.erase(IsIdentityName(key) ? line_of(table) : line, line + 1);
  }
  return absl::StrJoin(lines, "\n");
}

void SetOrErase(TextMap& map, const std::string& key, const std::optional<std::string>& value) {
  map.erase(key);
  if (value.has_value()) {
    map[key] = *value;
  }
}

}  // namespace

std::optional<std::string> FindText(const TextMap& map, const std::string& key) {
  const auto found = map.find(key);
  return found == map.end() ? std::nullopt : std::optional(found->second);
}

std::vector<std::string> DifferingKeys(const TextMap& one, const TextMap& other) {
  TextMap both = one;
  both.insert(other.begin(), other.end());
  std::vector<std::string> keys;
  for (const auto& entry : both) {
    if (FindText(one, entry.first) != FindText(other, entry.first)) {
      keys.push_back(entry.first);
    }
  }
  return keys;
}

Result<TextMap> ParseSettings(const std::string& text) {
  HF_ASSIGN_OR_RETURN(ParsedConfig parsed, ParseConfig(text));
  for (const char* key : kRetiredSettings) {
    parsed.values.erase(key);
  }
  return parsed.values;
}

Result<std::string> RewriteSettings(std::string text, const TextMap& wanted) {
  HF_ASSIGN_OR_RETURN(ParsedConfig parsed, ParseConfig(text));
  std::vector<std::string> keys = DifferingKeys(parsed.values, wanted);
  // An identity's table comes and goes with its name.
  const auto turn = [&](const std::string& key) {
    return !IsIdentityName(key) ? 1 : wanted.contains(key) ? 0 : 2;
  };
  std::stable_sort(keys.begin(), keys.end(),
                   [&](const auto& one, const auto& other) { return turn(one) < turn(other); });
  for (const std::string& key : keys) {
    const std::optional<std::string> value = FindText(wanted, key);
    text = ChangeSetting(text, parsed, key, value);
    SetOrErase(parsed.values, key, value);
    const Result<ParsedConfig> changed = ParseConfig(text);
    if (!changed.ok() || changed->values != parsed.values) {
      return AlreadyExistsError(
          fmt::format("{} must become {}, but its table was removed or is written in another form; "
                      "make that change yourself",
                      key, value.value_or("absent")));
    }
    parsed = *changed;
  }
  return text;
}

Result<std::string> MergeConfig(const std::string& base, const std::string& edited,
                                const std::string& wanted) {
  if (edited == base) {
    return wanted;
  }
  HF_ASSIGN_OR_RETURN(TextMap before, ParseSettings(base));
  HF_ASSIGN_OR_RETURN(TextMap merged, ParseSettings(edited));
  HF_ASSIGN_OR_RETURN(const TextMap after, ParseSettings(wanted));
  SetOrErase(before, "cluster.nodes", FindText(merged, "cluster.nodes"));
  for (const std::string& key : DifferingKeys(before, after)) {
    const std::string table = TableOfKey(key);
    const std::optional<std::string> own = FindText(merged, key);
    const std::optional<std::string> value = FindText(after, key);
    if (table.starts_with(kIdentityPrefix) && !after.contains(table + "name")) {
      std::erase_if(merged, [&](const auto& each) { return TableOfKey(each.first) == table; });
    } else if (own == FindText(before, key) || own == value) {
      SetOrErase(merged, key, value);
    } else {
      return AlreadyExistsError(fmt::format(
          "{} was edited to be {}, but would become {}; make them agree, and repeat the command",
          key, own.value_or("absent"), value.value_or("absent")));
    }
  }
  return RewriteSettings(edited, merged);
}

}  // namespace holdfast::cluster
