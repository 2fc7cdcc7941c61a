// Log entries as what is printed. Request, lease and session ids are capabilities, so only their
// fingerprints appear.
#pragma once

#include "common/cmdline/output.h"
#include "service/core/command.h"
#include "service/journal/backup.h"
#include "service/journal/inspect.h"

namespace holdfast::cli {

// "verb", "resource", and the fields that are set.
Object CommandRow(const core::Command& command);

Object ReportOf(const journal::DirectoryReport& report);

Object SummaryOf(const journal::BackupSummary& summary);

}  // namespace holdfast::cli
