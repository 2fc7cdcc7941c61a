// Asks the kernel about the TCP connections of another process on this machine.
#pragma once

#include <cstdint>
#include <map>

namespace holdfast::cluster {

// The number of bytes that each connection has written and its peer has not acknowledged. The key
// is the kernel's unique number for the socket.
using SendQueues = std::map<std::uint64_t, std::int64_t>;

// Returns the connections that were accepted on this port, and whose send buffer is at least three
// quarters full. It returns none if the kernel does not say.
SendQueues FindFullSendBuffers(int port);

}  // namespace holdfast::cluster
