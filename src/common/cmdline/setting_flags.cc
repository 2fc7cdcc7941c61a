#include "common/cmdline/setting_flags.h"

#include <algorithm>

#include "common/cmdline/words.h"

namespace holdfast::cli {
namespace {

std::string WithDashes(std::string key) {
  std::replace_if(
      key.begin(), key.end(), [](char c) { return c == '_' || c == '.'; }, '-');
  return key;
}

}  // namespace

void SettingFlags::Add(Verb& verb, const settings::Setting& setting) {
  const std::string name = WithDashes(setting.key);
  AddFlag(verb, setting, name, "--" + name, setting.help);
}

void SettingFlags::Add(Verb& verb, const settings::Setting& setting, const std::string& flag,
                       const std::string& help) {
  AddFlag(verb, setting, setting.key, flag, help);
}

void SettingFlags::AddFlag(Verb& verb, const settings::Setting& setting, const std::string& key,
                           const std::string& flag, const std::string& help) {
  Value& value = values_.emplace_back();
  value.key = key;
  if (setting.kind == settings::Setting::Kind::kBoolean) {
    verb.Flag(flag.c_str(), value.is_on, help.c_str());
  } else if (setting.kind == settings::Setting::Kind::kList) {
    verb.Texts(flag.c_str(), value.texts, help.c_str());
  } else if (IsPathSetting(key)) {
    verb.Path(flag.c_str(), value.text, help.c_str());
  } else {
    verb.Text(flag.c_str(), value.text, help.c_str());
  }
}

std::vector<std::pair<std::string, std::string>> SettingFlags::Given() const {
  std::vector<std::pair<std::string, std::string>> given;
  for (const Value& value : values_) {
    if (value.is_on.has_value()) {
      given.emplace_back(value.key, *value.is_on ? "true" : "false");
    } else if (value.text.has_value()) {
      given.emplace_back(value.key, *value.text);
    } else if (!value.texts.empty()) {
      given.emplace_back(value.key, "");
    }
    for (const std::string& text : value.texts) {
      given.emplace_back(value.key, text);
    }
  }
  return given;
}

}  // namespace holdfast::cli
