// The verbs of holdfast-orders, and what they share.
#pragma once

#include <initializer_list>
#include <map>
#include <optional>
#include <string>

#include "common/cmdline/command_line.h"
#include "orders/server/config.h"

namespace holdfast::orders {

void AddServiceVerbs(cli::CommandLine& line);
void AddToolVerbs(cli::CommandLine& line);
void AddDemoVerb(cli::CommandLine& line);
void AddBenchVerb(cli::CommandLine& line);

// --config, and the flags that stand for its keys.
class SettingFlags {
 public:
  void AddTo(cli::Verb& verb, std::initializer_list<Setting::Of> groups);
  bool any_given() const;
  Result<Config> Load();

 private:
  std::string file_;
  std::map<std::string, std::optional<std::string>> flags_;
  bool insecure_ = false;
};

inline int Fail(const cli::Invocation& invocation, const Error& error) {
  cli::PrintError(invocation.format, error);
  return cli::ExitCodeOf(error);
}
// Prints the JSON as it is, or for people. `code`: unless it is an error.
int Show(const cli::Invocation& invocation, const Result<std::string>& json, int code = cli::kDone);
cli::Object ObjectOf(const std::string& json);

}  // namespace holdfast::orders
