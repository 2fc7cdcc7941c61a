// What Holdfast's programs add to their own environment, and what they pass on to other programs.
#pragma once

#include <string>
#include <vector>

namespace holdfast {

// Makes gRPC resolve names with getaddrinfo, as the rest of the process does, unless the user has
// set GRPC_DNS_RESOLVER. Its default, c-ares, loads no NSS modules.
//
// gRPC offers only that variable, and it applies to the whole process. A program therefore calls
// this at the start of `main`, before it has threads, and the client library never does.
void UseSystemResolver();

// Returns the NAME=VALUE entries of the environment without the one that UseSystemResolver added,
// which would change how a user's command resolves names.
std::vector<std::string> InheritedEnvironment();

// A service's unit, pod or container sets these for its server. Other servers that start there must
// not inherit them, or they would write into that server's backups and audit log.
inline constexpr const char* kBackupDirVariable = "HOLDFAST_BACKUP_DIR";
inline constexpr const char* kDefaultsVariable = "HOLDFAST_DEFAULTS";

// Removes a variable from a list of NAME=VALUE entries, and returns its value or an empty string.
std::string TakeVariable(std::vector<std::string>& entries, const std::string& name);

// Returns the null-terminated array that the exec functions take. It points into `texts`.
std::vector<char*> ToExecArray(std::vector<std::string>& texts);

}  // namespace holdfast
