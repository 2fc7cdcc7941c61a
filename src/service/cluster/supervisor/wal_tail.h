// etcd syncs each entry, but records that it is committed only with the next one, and
// --force-new-cluster drops what is not recorded as committed. After a power cut, a recovery would
// thus lose the last acknowledged writes, although the survivor's disk has them.
#pragma once

#include <filesystem>

#include "holdfast/result.h"

namespace holdfast::cluster {

// Marks all entries in a WAL of etcd 3.5 as committed. Those that were not had an unknown outcome
// for their clients, so a recovery may keep them. A torn last record is removed, because it was
// never synced. `folder` must be in a private copy of the member's data.
//
// Any other defect may hide acknowledged entries, which etcd would often drop without an error. It
// gives kCorrupt and changes nothing. With `accept_damage`, the WAL is cut off there instead.
Status CommitWalTail(const std::filesystem::path& folder, bool accept_damage);

}  // namespace holdfast::cluster
