// What the commands have in common that run a planner of src/admin.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "admin/live/workstation.h"
#include "common/cmdline/command_line.h"

namespace holdfast::cli {

inline constexpr const char* kDryRunHelp = "Print the steps, and change nothing";

struct AdminOptions {
  std::string profile;
  std::string config;
  std::optional<Duration> timeout;
  bool dry_run = false;
};

// Adds a command with --profile. The error of `run` is printed, and decides the exit code.
Verb AddAdminCommand(CommandLine& line, const char* path, const char* purpose,
                     AdminOptions& options);
Action WithErrors(std::function<Result<int>(const Invocation&)> run);

admin::Notify NotifierOf(const Invocation& invocation);
void PrintNotes(const Invocation& invocation, const std::vector<std::string>& notes);

// Uses a machine's configuration if one is given, and otherwise the administrator's folder.
Result<std::unique_ptr<admin::Workstation>> OpenWorkstation(const Invocation& invocation,
                                                            const AdminOptions& options,
                                                            admin::Workstation::Scope scope);
// Uses the connection of a command that asks the service.
Result<std::unique_ptr<admin::Workstation>> OpenService(const Invocation& invocation);

admin::RunOptions RunOptionsOf(const Invocation& invocation, std::optional<Duration> timeout,
                               bool dry_run);

// These print the result of a dry run, and return its exit code.
int PrintSteps(const Invocation& invocation, const std::vector<std::string>& steps);
int PrintSteps(const Invocation& invocation, const std::vector<admin::Step>& steps);

}  // namespace holdfast::cli
