// Starts the single-node server on which the lock demo and the quota demo run.
#pragma once

#include "tools/demo/fixture.h"

namespace holdfast::demo {

// Runs `holdfast server` on a free loopback port, and blocks until it serves requests. The calling
// program must be `holdfast` itself.
Result<Process*> StartHoldfastServer(Fixture& fixture);

}  // namespace holdfast::demo
