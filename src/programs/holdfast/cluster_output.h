// Prints the machines and the regions as `holdfast cluster status` shows them.
#pragma once

#include "admin/plan/facts.h"
#include "common/cmdline/output.h"

namespace holdfast::cli {

// Returns whether everything is healthy.
bool PrintClusters(Format format, const admin::Facts& facts);

}  // namespace holdfast::cli
