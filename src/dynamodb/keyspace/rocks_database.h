// Opens a RocksDB database with the settings that suit the item store, and translates its errors.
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

// Creates the folder if necessary, and makes existing files private. Fails with kBusy if the
// database is already open, with kCorrupt if acknowledged writes are missing from its log, and with
// kPermissionDenied if root opens the database of another account.
Result<std::shared_ptr<rocksdb::DB>> OpenDatabase(const std::string& folder,
                                                  const RocksOptions& tuning);

Status ToStatus(const rocksdb::Status& status);

// Makes what was created or renamed in the folder survive a power cut.
Status SyncFolder(const std::filesystem::path& folder);

}  // namespace holdfast::keyspace
