// Finds the damage that one etcd member's disk can cause in a response. etcd has no checksums in
// its database, so a member returns a flipped bit as if it had been committed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "service/replication/etcd_layout.h"
#include "service/replication/etcd_wire.h"

namespace holdfast::journal::etcd {

// If the transaction reads the trim record and then consecutive entries, this returns the index of
// the first one. Only the response to such a read shows that an entry is missing.
std::optional<std::uint64_t> FirstListedIndex(const Layout& layout, const Txn& txn);

// Returns the key of an entry or a record that fails its checksum, or of an entry that is missing.
// It is empty if there is none. Node records are ignored, because they are rewritten all the time.
std::string FindDamagedKey(const Layout& layout, const TxnResult& result,
                           std::optional<std::uint64_t> first_listed);

}  // namespace holdfast::journal::etcd
