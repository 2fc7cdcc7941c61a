// How a RocksDB database is opened and tuned for the items, and what its errors mean here.
#pragma once

#include <cstddef>
#include <filesystem>
#include <memory>
#include <string>

#include "dynamodb/keyspace/rocks_keyspace.h"
#include "holdfast/result.h"

namespace rocksdb {
class DB;
class Status;
}  // namespace rocksdb

namespace holdfast::keyspace {

Result<std::shared_ptr<rocksdb::DB>> OpenDatabase(const std::string& folder,
                                                  const RocksOptions& tuning);

Status StatusOf(const rocksdb::Status& status);

// Makes what was created or renamed in the folder survive a power cut.
Status SyncFolder(const std::filesystem::path& folder);

}  // namespace holdfast::keyspace
