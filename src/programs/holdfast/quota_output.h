// Formats quota pools for the output of the command line. docs/reference/cli.md has the schema.
#pragma once

#include <string>

#include "common/cmdline/output.h"
#include "holdfast/pools.h"

namespace holdfast::cli {

// Formats a pool without its leases. The result includes how much the pool may admit in one minute.
// Text output says so in a sentence, because the amount exceeds the rate and surprises users.
Object PoolSummary(Format format, const client::Pool& pool);
// Formats a pool with its leases and its free capacity.
Object PoolWithLeases(Format format, const client::Pool& pool);
// Formats a pool as one row of a list.
Object PoolRow(const client::Pool& pool);

}  // namespace holdfast::cli
