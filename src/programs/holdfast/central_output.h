// Formats central pools and their buckets for the output of the command line.
// docs/reference/cli.md has the schema.
#pragma once

#include <cstdint>
#include <string>

#include "common/cmdline/output.h"
#include "holdfast/central_pools.h"

namespace holdfast::cli {

// Formats the tokens and the period as they are typed: "100/min", "1,000/month".
std::string ShowLimit(const client::LimitSpec& spec);
// Says in words how much the limit admits, apart from shadow mode.
std::string BoundInWords(const client::LimitSpec& spec);
// Returns the JSON fields that define how much the limit admits.
Object LimitFields(const client::LimitSpec& spec);

// Formats a key's plan: as an object for JSON, and otherwise in words.
Field PlanField(Format format, const client::KeyPlan& plan, const client::LimitSpec& pool);
// Formats a plan as "5/s, burst 10" or "1,000/month, from day 15".
std::string PlanInWords(const client::KeyPlan& plan, const client::LimitSpec& pool);
// Formats a time to wait, rounded up. Unlike ShowDuration(), it counts days.
std::string ShowWait(Duration time);
// Formats such a time as the field `name`, which has the suffix _ms in JSON.
Field WaitField(Format format, const std::string& name, Duration time);

// Formats a pool's definition.
Object CentralSummary(Format format, const std::string& name, const client::LimitSpec& spec);
// Formats a pool's definition and state. `key` is the key that was asked about, or empty.
Object CentralWithState(Format format, const client::CentralPool& pool, const std::string& key);
// Formats a pool as one row of a list.
Object CentralRow(Format format, const client::CentralPool& pool);
// Formats the state of one bucket.
Object BucketFields(Format format, const client::PriceResult& bucket);

// Explains whether a request for one token would be refused now, and when that ends.
Object ExplainCentral(Format format, const client::CentralPool& pool, const std::string& key);
// Formats one row of `quota top`.
Object CentralUsageRow(Format format, const client::CentralPool& pool);
// Formats at most `limit` of the pool's busiest keys, or all of them if it is 0.
Object BusiestKeys(Format format, const client::CentralPool& pool, std::uint64_t limit);
// Converts a rate to thousandths per second.
std::uint64_t ToMilliRate(double per_second);

}  // namespace holdfast::cli
