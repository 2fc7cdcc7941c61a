// A keyspace on disk: RocksDB, tuned for many small changes made durable by one sync.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "dynamodb/keyspace/keyspace.h"
#include "holdfast/result.h"

namespace holdfast::keyspace {

struct RocksOptions {
  std::size_t cache_bytes = std::size_t{256} << 20U;  // of blocks and of what is not yet in a file
  // Most keys are written once and stay. Files are then merged only with others of their size,
  // which takes a fraction of the processor's time, and now and then as much free space as they
  // fill.
  bool mostly_grows = false;
  // The most files that the database keeps open. RocksDB raises values below 20.
  std::size_t open_files_max = 256;
};

// Makes the folder if there is none. kBusy: another process has it open.
Result<std::unique_ptr<Keyspace>> OpenRocksKeyspace(const std::string& folder,
                                                    const RocksOptions& options);

}  // namespace holdfast::keyspace
