// Why an agent refuses requests, and when that ends, from what the service knows of the pool.
#pragma once

#include <string>

#include "common/cmdline/output.h"
#include "holdfast/pools.h"

namespace holdfast::cli {

// The last refusal of a region, which the pool has.
Object ExplainRegion(Format format, const client::Pool& pool, const std::string& region);

// One row of `quota top`: what all regions are asked for, and what they have.
Object UsageRow(Format format, const client::Pool& pool);
std::uint64_t AskedOf(const client::Pool& pool);

}  // namespace holdfast::cli
