// Pools of quota as what is printed. Schema: docs/CLI.md.
#pragma once

#include <string>

#include "common/cmdline/output.h"
#include "holdfast/pools.h"

namespace holdfast::cli {

// A pool without its leases. It says what the pool may admit in a minute: text in a sentence, since
// that is more than the rate and surprises people.
Object PoolAnswer(Format format, const client::Pool& pool);
// What is leased of it, and what is not.
Object PoolWithLeases(Format format, const client::Pool& pool);
// One of many.
Object PoolRow(const client::Pool& pool);

}  // namespace holdfast::cli
