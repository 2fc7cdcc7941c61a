// Tells a data directory from a copy of it. The directory holds an empty file, the marker, and the
// seal holds that file's name, inode and time of birth, which a copy does not keep. The marker is
// replaced at each start, so that an older backup is also recognized when it is copied over the
// directory. A snapshot of the whole disk cannot be recognized.
#pragma once

#include <cstdint>
#include <string>

#include "holdfast/result.h"

namespace holdfast::orders {

// Creates a marker durably, and returns its description for the seal.
Result<std::string> CreateMarker(const std::string& folder, std::uint64_t random);
// Marks `folder` as a backup, so that it is recognized even when it is copied over its original.
Status MarkAsBackup(const std::string& folder);
// Returns whether `folder` is a backup, or lacks the very file that `marker` describes. A seal of
// format 1 may have no marker.
bool IsCopy(const std::string& folder, const std::string& marker);
// Removes the earlier markers, and that of a backup. It must be called only after `marker` is
// stored in the seal.
void RemoveOtherMarkers(const std::string& folder, const std::string& marker);

}  // namespace holdfast::orders
