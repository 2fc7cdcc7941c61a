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
// These two lines of a machine's configuration are replaced when it is installed as a service.
inline constexpr const char* kDataLine = "data_dir = \"data\"";
inline constexpr const char* kAuditLine = "audit_log = \"audit.jsonl\"";

std::string MachineConfigText(const Manifest& manifest, const Machine& machine);
// Returns the shell commands that point the command line and the libraries at a client's folder.
std::string EnvironmentText(const Manifest& manifest, const Path& folder);
std::string PrometheusText(const Manifest& manifest);

// Returns the text as one word for a POSIX shell.
std::string QuoteForShell(const std::string& text);

}  // namespace holdfast::cluster
