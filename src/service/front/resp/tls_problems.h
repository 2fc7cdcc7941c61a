// Logs why a RESP connection was closed because of TLS. Each cause has a rate limit of its own, so
// that a client with one problem does not hide those with another. All functions are thread-safe.
#pragma once

#include <string>

namespace holdfast::resp {

// `peer` is the address of the client.
void LogPlainClientOnTlsPort(const std::string& peer);
void LogTlsClientOnPlainPort(const std::string& peer);
void LogTlsFailure(const std::string& peer, const std::string& error);

}  // namespace holdfast::resp
