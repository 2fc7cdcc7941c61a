// The subcommands of holdfast-orders, and the helpers that they share.
#pragma once

#include <string>
#include <vector>

#include "common/cmdline/command_line.h"
#include "common/cmdline/setting_flags.h"
#include "orders/core/consistency.h"
#include "orders/server/config.h"

namespace holdfast::orders {

// Each of these registers a group of subcommands.
void AddServiceCommands(cli::CommandLine& line);
void AddAdminCommands(cli::CommandLine& line);
void AddImportCommand(cli::CommandLine& line);
void AddExportCommand(cli::CommandLine& line);
void AddRemoveCommand(cli::CommandLine& line);
void AddDemoCommand(cli::CommandLine& line);
void AddBenchCommand(cli::CommandLine& line);

// The --config flag, and the flags that override the keys of that file.
class ConfigFlags {
 public:
  // Adds the flags of the given groups of settings to a subcommand.
  void AddTo(cli::Verb& command, const std::vector<SettingGroup>& groups);
  bool any_given() const;
  // Reads the file, if one was named, and applies the flags.
  Result<Config> Load() const;

 private:
  std::string file_;
  cli::SettingFlags flags_;
};

// Prints `error` and returns its exit code.
inline int Fail(const cli::Invocation& invocation, const Error& error) {
  cli::PrintError(invocation.format, error);
  return cli::ExitCodeOf(error);
}
// Prints `json` in the requested format and returns `code`. If `json` is an error, it acts like
// Fail().
int Show(const cli::Invocation& invocation, const Result<std::string>& json, int code = cli::kDone);
// Returns the fields of a report. Without `with_items`, it has only the number of items.
JsonOut DescribeReport(const ConsistencyReport& report, bool with_items);
// Converts a JSON object for printing as text.
cli::Object ObjectOf(const std::string& json);

}  // namespace holdfast::orders
