// Asks the kernel which account is at the other end of a local connection.
#pragma once

#include <optional>

#include <sys/types.h>

namespace holdfast::net {

// Returns the user who created the other end of a Unix socket or of a TCP connection over loopback.
// The result is empty for any other connection, if the other end has begun to close a TCP
// connection, and if the kernel does not say. Ask once, right after accepting the connection.
std::optional<uid_t> FindPeerAccount(int descriptor);

// Returns whether that user is root, or the one who runs this program.
bool IsOwnAccount(int descriptor);

}  // namespace holdfast::net
