// The configuration files in the folders that `holdfast cluster` writes.
#pragma once

#include <string>

#include "service/cluster/setup/manifest.h"
#include "service/cluster/supervisor/files.h"

namespace holdfast::cluster {

// The names in a machine's folder.
inline constexpr const char* kConfigName = "holdfast.toml";
inline constexpr const char* kCredentialsName = "credentials";
inline constexpr const char* kPermitName = "credentials/permit";
// These lines of a machine's configuration are replaced when it is installed as a service.
inline constexpr const char* kDataLine = "data_dir = \"data\"";
inline constexpr const char* kAuditLine = "audit_log = \"audit.jsonl\"";
inline constexpr const char* kBackupLine = "dir = \"backups\"";
inline constexpr const char* kServiceBackupLine = "dir = \"/var/lib/holdfast/backups\"";
inline constexpr const char* kServiceDataLine = "data_dir = \"/var/lib/holdfast/cluster\"";
inline constexpr const char* kServiceAuditLine = "audit_log = \"/var/log/holdfast/audit.jsonl\"";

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
