// A recovery of a cluster begins a log with a new ID. That keeps the first half of the old one, so
// the header of a backup shows whether it belongs to the same service, however often it was
// restored.
#pragma once

#include <string>

#include "common/base/id.h"
#include "holdfast/result.h"

namespace holdfast::journal {

// Returns `random` itself if `previous` is zero.
Id128 NextLogId(const Id128& previous, const Id128& random);

bool IsSameService(const Id128& a, const Id128& b);

// Returns eight hexadecimal digits that all logs of one service share, for the names of files.
std::string ServiceTagOf(const Id128& log_id);

// Fails with kInvalidArgument unless `present` is zero or of the backup's service. `where` names
// it.
Status CheckSameService(const Id128& of_backup, const Id128& present, const std::string& where);

// The error for a backup that does not seem to belong where it is restored.
Error OtherLogError(const std::string& reason);

}  // namespace holdfast::journal
