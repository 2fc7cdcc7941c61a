// The configuration files in the folders that `holdfast cluster` writes.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "service/cluster/setup/manifest.h"
#include "service/cluster/supervisor/files.h"

namespace holdfast::cluster {

// The names in a machine's folder.
inline constexpr const char* kConfigName = "holdfast.toml";
inline constexpr const char* kCredentialsName = "credentials";
// Releases up to 0.4.0 wrote this file, and found a cluster if they see it. It is now only deleted.
inline constexpr const char* kPermitName = "credentials/permit";

// Where a role keeps its files when it runs as a service.
struct ServicePaths {
  const char* config_folder;
  const char* data_directory;
  const char* audit_log;
  const char* backup_folder;

  // Returns pairs of a line in a folder's configuration, and of the one that takes its place.
  std::vector<std::pair<std::string, std::string>> ListReplacements() const;
};
inline constexpr ServicePaths kServicePaths{"/etc/holdfast", "/var/lib/holdfast/cluster",
                                            "/var/log/holdfast/audit.jsonl",
                                            "/var/lib/holdfast/backups"};
// These are for the voter on a region's machine.
inline constexpr ServicePaths kVoterServicePaths{"/etc/holdfast/global", "/var/lib/holdfast/global",
                                                 "/var/log/holdfast/global.jsonl",
                                                 "/var/lib/holdfast/global-backups"};

std::string MachineConfigText(const Manifest& manifest, const Machine& machine);
// Returns the shell commands that point the command line and the libraries at a client's folder.
std::string EnvironmentText(const std::string& endpoints, const Path& folder, bool has_ca = true);
std::string PrometheusText(const Manifest& manifest);

// Changes those lines of `edited` in which two generated texts differ. A line that the operator has
// changed stays.
std::string UpdateLines(const std::string& base, const std::string& edited,
                        const std::string& wanted);

// Returns the text as one word for a POSIX shell.
std::string QuoteForShell(const std::string& text);

}  // namespace holdfast::cluster
