// A keyspace in memory: for tests, for simulated lives, and for test suites that want nothing on
// disk.
#pragma once

#include <memory>

#include "dynamodb/keyspace/keyspace.h"

namespace holdfast::keyspace {

std::unique_ptr<Keyspace> MakeMemoryKeyspace();

}  // namespace holdfast::keyspace
