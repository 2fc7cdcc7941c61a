// The demonstration of quotas: a server, an agent in each of three regions, and demand that moves,
// while a region is cut off, the server is killed and the limit gets smaller.
#pragma once

#include <stop_token>

#include "holdfast/result.h"
#include "tools/demo/demo_report.h"
#include "tools/demo/quota/quota_record.h"

namespace holdfast::cli {

// Empty, for ShowQuota.
QuotaRecord NewQuotaRecord();

// Blocks for about a minute, or until `stop`; all processes that it starts have ended then. An
// error if they cannot be started; what is wrong with their behaviour is in the report.
Status ShowQuota(DemoReport& report, QuotaRecord& record, const std::stop_token& stop);

}  // namespace holdfast::cli
