// The logic of `quota explain` and `quota top`. It derives from the service's view of a pool why a
// region refuses requests and when that will end.
#pragma once

#include <cstdint>
#include <string>

#include "common/cmdline/output.h"
#include "holdfast/pools.h"

namespace holdfast::cli {

// Formats thousandths per second with four significant digits.
std::string FormatMeasuredRate(std::uint64_t rate);

// Explains the last refusal in a region. The pool must list the region.
Object ExplainRegion(Format format, const client::Pool& pool, const std::string& region);

// Formats one row of `quota top`: the demand of all regions and what they have leased.
Object UsageRow(Format format, const client::Pool& pool);
// Returns the rate that is requested of the pool in all regions together.
std::uint64_t RequestedRate(const client::Pool& pool);

}  // namespace holdfast::cli
