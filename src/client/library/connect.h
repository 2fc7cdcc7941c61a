// From the options of a client to its transport: for Client, and for modules that run state
// machines of their own on a Runner.
#pragma once

#include <memory>

#include "client/library/transport.h"
#include "holdfast/client.h"
#include "holdfast/result.h"

namespace holdfast::client {

struct Connection {
  ClientOptions options;  // as they were given, the endpoints one by one and complete
  std::unique_ptr<Transport> transport;
};

// Checks the options and reads the certificates; connects to nobody yet.
Result<Connection> Connect(const ClientOptions& options);

}  // namespace holdfast::client
