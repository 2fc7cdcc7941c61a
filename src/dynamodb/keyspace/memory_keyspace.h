// A keyspace that stores nothing on disk, for `holdfast-dynamodb --memory`, tests and simulations.
#pragma once

#include <memory>

#include "dynamodb/keyspace/keyspace.h"

namespace holdfast::keyspace {

std::unique_ptr<Keyspace> MakeMemoryKeyspace();

}  // namespace holdfast::keyspace
