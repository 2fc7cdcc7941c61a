// The output about processes, alarms and leader changes that several subcommands share.
#pragma once

#include <optional>
#include <vector>

#include "common/cmdline/output.h"
#include "holdfast/inspection.h"

namespace holdfast::cli {

// Appends the field `process`, if the process is known.
void AppendProcess(const std::optional<client::ProcessInfo>& process, Object& object);
// The same for a row of a table, in which it is one cell that may be empty.
void AppendProcessCell(Format format, const std::optional<client::ProcessInfo>& process,
                       Object& row);

std::vector<Object> NodeAlarmRows(const std::vector<client::Alarm>& alarms);
Object LeaderChangeRow(const client::LeaderChange& change);

}  // namespace holdfast::cli
