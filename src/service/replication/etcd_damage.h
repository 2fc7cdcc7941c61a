// Finds the damage that one etcd member's disk can cause in a response. etcd has no checksums in
// its database, so a member returns a flipped bit as if it had been committed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "service/replication/etcd_layout.h"
#include "service/replication/etcd_wire.h"

namespace holdfast::journal::etcd {

// What a transaction reads, as far as its response can show that something is missing.
struct ExpectedKeys {
  // The records that are created together with the log.
  std::vector<std::string> records;
  // The first of the consecutive entries that it reads after the trim record.
  std::optional<std::uint64_t> first_entry;
};
ExpectedKeys ExpectedKeysOf(const Layout& layout, const Txn& txn);

// Returns the key of an entry or a record that fails its checksum or is missing, or an empty
// string. Node records are ignored, because they are rewritten all the time.
std::string FindDamagedKey(const Layout& layout, const TxnResult& result, ExpectedKeys expected);

}  // namespace holdfast::journal::etcd
