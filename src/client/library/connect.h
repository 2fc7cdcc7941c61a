// Builds a client's transport from its options. Client uses it, and so do modules that run their
// own state machines on a Runner.
#pragma once

#include <memory>

#include "client/library/transport.h"
#include "holdfast/client.h"
#include "holdfast/result.h"

namespace holdfast::client {

struct Connection {
  // The given options, with each endpoint as a complete, separate address, in the order of use.
  ClientOptions options;
  std::unique_ptr<Transport> transport;
};

// Checks the options and reads the certificates. It does not open a connection yet.
Result<Connection> Connect(const ClientOptions& options);

}  // namespace holdfast::client
