// Keeps OpenSSL usable while the process exits.
#pragma once

namespace holdfast {

// Prevents OpenSSL from freeing its global state in an exit handler. gRPC may still be closing a
// TLS connection on a thread of its own after `main` has returned, and its API cannot wait for
// that. Such a thread would use the freed state, or leak its own part of it.
//
// A program that uses gRPC calls this at the start of `main`. It has no effect after the first use
// of OpenSSL.
void DisableOpenSslCleanupAtExit();

}  // namespace holdfast
