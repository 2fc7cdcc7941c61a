// The clients of the console demo. They play a small shop: jobs that compete for locks, a scheduler
// with three candidates, importers with sessions, and traffic against two rate limits.
#pragma once

#include <thread>
#include <vector>

#include "holdfast/client.h"

namespace holdfast::demo {

// Creates the namespaces and pools that the clients use.
Status SetUpService(client::Client& admin);

// Starts one thread for each client. Destroying the result stops them, which must happen before the
// two connections are destroyed. The clients carry on after any error, since a visitor may break
// their locks.
std::vector<std::jthread> StartClients(client::Client& server, client::Client& agent);

}  // namespace holdfast::demo
