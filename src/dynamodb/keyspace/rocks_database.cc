#include "dynamodb/keyspace/rocks_database.h"

#include <algorithm>
#include <filesystem>
#include <system_error>

#include <fcntl.h>
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/table.h>
#include <rocksdb/write_buffer_manager.h>
#include <unistd.h>

#include "common/base/errors.h"

namespace holdfast::keyspace {
namespace {

constexpr std::size_t kMiB = std::size_t{1} << 20U;

ErrorCode CodeOf(const rocksdb::Status& status) {
  if (status.IsNoSpace()) {
    return ErrorCode::kDiskFull;
  }
  if (status.IsCorruption()) {
    return ErrorCode::kCorrupt;
  }
  return status.IsNotSupported() ? ErrorCode::kUnsupported : ErrorCode::kIo;
}

// A held lock is an IOError like any other, told by its text alone.
bool IsLocked(const rocksdb::Status& status) {
  const std::string text = status.ToString();
  return text.find("While lock file") != std::string::npos ||
         text.find("lock hold by current process") != std::string::npos;
}

// With its parents. The names of new folders survive a power cut, which RocksDB leaves to its user.
Status MakeFolder(const std::filesystem::path& folder) {
  std::error_code failed;
  if (std::filesystem::is_directory(folder, failed)) {
    return {};
  }
  if (const Status parent = MakeFolder(folder.parent_path()); !parent) {
    return parent;
  }
  if (!std::filesystem::create_directory(folder, failed) && failed) {
    const bool full = failed == std::errc::no_space_on_device;
    return MakeError(full ? ErrorCode::kDiskFull : ErrorCode::kIo,
                     folder.string() + ": " + failed.message());
  }
  return SyncFolder(folder.parent_path());
}

rocksdb::BlockBasedTableOptions TableOptions(const std::shared_ptr<rocksdb::Cache>& cache,
                                             const RocksOptions& tuning) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  // Indexes and filters in small parts, which come and go in the cache as blocks do: memory stays
  // bounded however many items there are, and a miss reads some KiB, not the filter of a whole
  // file.
  table.cache_index_and_filter_blocks = true;
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.partition_filters = true;
  // Merged by size, there are many such files, and each look asks them all.
  table.pin_l0_filter_and_index_blocks_in_cache = tuning.mostly_grows;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  return table;
}

rocksdb::Options DatabaseOptions(const RocksOptions& tuning) {
  rocksdb::Options options;
  options.create_if_missing = true;

  // What is not yet in a file is part of the cache. It is also what an opening has to read again
  // from the log, so it has a limit of its own.
  const std::size_t buffer =
      std::clamp(tuning.cache_bytes / 8, kMiB, (tuning.mostly_grows ? 32 : 16) * kMiB);
  const auto cache = rocksdb::NewLRUCache(tuning.cache_bytes);
  options.write_buffer_manager = std::make_shared<rocksdb::WriteBufferManager>(2 * buffer, cache);
  options.write_buffer_size = buffer;
  options.max_write_buffer_number = 4;  // writers wait for a flush only when three are behind
  // Whoever writes an item looks first whether it is there; a filter says no without a search.
  options.memtable_whole_key_filtering = true;
  options.memtable_prefix_bloom_size_ratio = 0.05;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(TableOptions(cache, tuning)));

  options.compression = rocksdb::kLZ4Compression;
  options.level_compaction_dynamic_level_bytes = true;  // little room for outdated values
  if (tuning.mostly_grows) {
    options.compaction_style = rocksdb::kCompactionStyleUniversal;
    options.level0_file_num_compaction_trigger = 12;
    options.level0_slowdown_writes_trigger = 48;
    options.level0_stop_writes_trigger = 64;
    options.compaction_options_universal.min_merge_width = 4;
    options.compaction_options_universal.size_ratio = 20;
    options.compaction_options_universal.max_size_amplification_percent = 1000;
  }
  options.max_background_jobs = 2;
  options.max_open_files = static_cast<int>(tuning.open_files_max);
  // Files reach the disk bit by bit, so that the sync of a write does not wait behind a large one.
  options.bytes_per_sync = kMiB;

  // What an opening reads from the log may be in the page cache only, if the write before a crash
  // was not synced. Whatever is decided on it has to find it after a power cut too: it goes into a
  // file.
  options.avoid_flush_during_recovery = false;

  options.max_bgerror_resume_count = 0;  // after an error Recover opens the database anew

  options.info_log_level = rocksdb::WARN_LEVEL;
  options.max_log_file_size = kMiB;
  options.keep_log_file_num = 2;
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  return options;
}

// Each write is synced before the next begins, so a power cut can only tear the last one, which was
// not acknowledged. If whole writes follow the damage, it is another, and some that were
// acknowledged are lost.
bool LogIsDamagedOnlyAtItsEnd(rocksdb::Options options, const std::string& folder) {
  const auto last_write = [&](rocksdb::WALRecoveryMode mode) {
    options.wal_recovery_mode = mode;
    rocksdb::DB* database = nullptr;
    const rocksdb::Status opened = rocksdb::DB::OpenForReadOnly(options, folder, &database);
    const std::unique_ptr<rocksdb::DB> owner(database);
    return opened.ok() ? database->GetLatestSequenceNumber() : 0;
  };
  return last_write(rocksdb::WALRecoveryMode::kPointInTimeRecovery) ==
         last_write(rocksdb::WALRecoveryMode::kSkipAnyCorruptedRecords);
}

}  // namespace

// Texts of RocksDB name the file, if it was about one.
Status StatusOf(const rocksdb::Status& status) {
  return status.ok() ? Status() : Status(MakeError(CodeOf(status), status.ToString()));
}

Status SyncFolder(const std::filesystem::path& folder) {
  const int file = open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const bool synced = file >= 0 && fsync(file) == 0;
  const std::error_code failed(errno, std::generic_category());
  if (file >= 0) {
    close(file);
  }
  return synced ? Status() : Status(IoError(folder.string() + ": " + failed.message()));
}

Result<std::shared_ptr<rocksdb::DB>> OpenDatabase(const std::string& folder,
                                                  const RocksOptions& tuning) {
  std::error_code ignored;
  if (const Status made = MakeFolder(std::filesystem::absolute(folder, ignored)); !made) {
    return made.error();
  }
  rocksdb::Options options = DatabaseOptions(tuning);
  rocksdb::DB* database = nullptr;
  // Reads a log that ends too early, but none with other damage.
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  rocksdb::Status status = rocksdb::DB::Open(options, folder, &database);
  if (status.IsCorruption()) {
    if (!LogIsDamagedOnlyAtItsEnd(options, folder)) {
      return CorruptError(folder + "/*.log: damaged before the end, acknowledged writes are lost");
    }
    options.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
    status = rocksdb::DB::Open(options, folder, &database);
  }
  if (IsLocked(status)) {
    return BusyError(folder + " is open in another process");
  }
  if (!status.ok()) {
    return StatusOf(status).error().WithContext(folder);
  }
  // For this thread, which will write. Else each comparison of keys is counted, which takes a
  // twentieth of a write.
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable);
  return std::shared_ptr<rocksdb::DB>(database);
}

}  // namespace holdfast::keyspace
