// Asks the kernel about the TCP connections of another process on this machine.
#pragma once

namespace holdfast::cluster {

// Returns whether a connection that was accepted on this port has a send buffer that is at least
// three quarters full. It returns false if the kernel does not say.
bool HasFullSendBuffer(int port);

}  // namespace holdfast::cluster
