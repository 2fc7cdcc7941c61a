// A keyspace on disk, backed by RocksDB and tuned for batches of small changes with one sync each.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "dynamodb/keyspace/keyspace.h"
#include "holdfast/result.h"

namespace holdfast::keyspace {

struct RocksOptions {
  std::size_t cache_bytes = std::size_t{256} << 20U;  // for the block cache and the memtables
  // Set this if most keys are written once and never deleted. Files are then merged only with files
  // of similar size (universal compaction). That takes a fraction of the CPU time, but occasionally
  // needs as much free space as the data fills.
  bool append_mostly = false;
  // The most files that the database keeps open. RocksDB raises values below 20.
  std::size_t open_files_max = 256;
};

// Creates the folder if necessary. Fails with kBusy if another process has it open.
Result<std::unique_ptr<Keyspace>> OpenRocksKeyspace(const std::string& folder,
                                                    const RocksOptions& options);

}  // namespace holdfast::keyspace
