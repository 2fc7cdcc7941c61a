// Opens and tunes a RocksDB database, and checks its write-ahead log for lost writes.
#include "dynamodb/keyspace/rocks_database.h"

#include <algorithm>
#include <array>
#include <cstdarg>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <system_error>
#include <vector>

#include <fcntl.h>
#include <fmt/core.h>
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>
#include <rocksdb/write_buffer_manager.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/errors.h"
#include "common/base/escape.h"
#include "common/base/file_descriptor.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/base/text.h"

namespace holdfast::keyspace {
namespace {

constexpr std::size_t kMiB = std::size_t{1} << 20U;

ErrorCode ToErrorCode(const rocksdb::Status& status) {
  if (status.IsNoSpace()) {
    return ErrorCode::kDiskFull;
  }
  if (status.IsCorruption()) {
    return ErrorCode::kCorrupt;
  }
  return status.IsNotSupported() ? ErrorCode::kUnsupported : ErrorCode::kIo;
}

// RocksDB reports a held lock file as an ordinary IOError, so only the text identifies it.
bool IsLocked(const rocksdb::Status& status) {
  const std::string text = status.ToString();
  return text.find("While lock file") != std::string::npos ||
         text.find("lock hold by current process") != std::string::npos;
}

// Creates the folder and its parents, and syncs their names, which RocksDB leaves to its user.
Status MakeFolder(const std::filesystem::path& folder) {
  std::error_code error_code;
  if (std::filesystem::is_directory(folder, error_code)) {
    return {};
  }
  if (const Status parent = MakeFolder(folder.parent_path()); !parent) {
    return parent;
  }
  if (!std::filesystem::create_directory(folder, error_code) && error_code) {
    const bool full = error_code == std::errc::no_space_on_device;
    return MakeError(full ? ErrorCode::kDiskFull : ErrorCode::kIo,
                     folder.string() + ": " + error_code.message());
  }
  return SyncFolder(folder.parent_path());
}

rocksdb::BlockBasedTableOptions TableOptions(const std::shared_ptr<rocksdb::Cache>& cache,
                                             const RocksOptions& tuning) {
  rocksdb::BlockBasedTableOptions table;
  // The default of newer versions would keep a build with Debian's RocksDB from opening the files.
  table.format_version = 5;
  table.block_cache = cache;
  // Indexes and filters are partitioned and cached like data blocks. Memory then stays bounded for
  // any number of items, and a miss reads a few KiB instead of the filter of a whole file.
  table.cache_index_and_filter_blocks = true;
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.partition_filters = true;
  // Universal compaction leaves many level-0 files, and each lookup consults all their filters.
  table.pin_l0_filter_and_index_blocks_in_cache = tuning.append_mostly;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  return table;
}

// Replaces the file LOG in the data directory. Debian builds RocksDB with assertions, and one of
// them ends the process at the first message after a write to that file has failed, as on a full
// disk.
class ForwardingLogger final : public rocksdb::Logger {
 public:
  ForwardingLogger() : rocksdb::Logger(rocksdb::WARN_LEVEL) {}

  // The levels are low, because the keyspace also returns each error that affects a request.
  void Logv(rocksdb::InfoLogLevel level, const char* format, va_list arguments) override {
    const log::Level ours =
        level == rocksdb::WARN_LEVEL ? log::Level::kDebug : log::Level::kWarning;
    if (level >= rocksdb::WARN_LEVEL && level != rocksdb::HEADER_LEVEL && log::Enabled(ours)) {
      std::array<char, 1024> text{};
      std::vsnprintf(text.data(), text.size(), format, arguments);
      log::Write(ours, "RocksDB: " + EscapeLine(Trim(text.data())));
    }
  }
  // RocksDB uses this form for the list of its options.
  void Logv(const char* /*format*/, va_list /*arguments*/) override {}
};

rocksdb::Options DatabaseOptions(const RocksOptions& tuning) {
  rocksdb::Options options;
  options.create_if_missing = true;
  options.max_manifest_file_size = 16 * kMiB;  // The default lets it grow to 1 GiB.

  // Memtables are charged to the cache. They also have a limit of their own, because opening the
  // database must replay their contents from the log.
  const std::size_t buffer =
      std::clamp(tuning.cache_bytes / 8, kMiB, (tuning.append_mostly ? 32 : 16) * kMiB);
  const auto cache = rocksdb::NewLRUCache(tuning.cache_bytes);
  options.write_buffer_manager = std::make_shared<rocksdb::WriteBufferManager>(2 * buffer, cache);
  options.write_buffer_size = buffer;
  options.max_write_buffer_number = 4;  // Writers stall only when three flushes are pending.
  // Most writes first check whether the item exists. The filter rules that out without a search.
  options.memtable_whole_key_filtering = true;
  options.memtable_prefix_bloom_size_ratio = 0.05;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(TableOptions(cache, tuning)));

  options.compression = rocksdb::kLZ4Compression;
  // This bounds the space of overwritten values.
  options.level_compaction_dynamic_level_bytes = true;
  if (tuning.append_mostly) {
    // Batches are sorted, so each search of the memtable can start where the last one has ended.
    options.memtable_insert_with_hint_prefix_extractor.reset(rocksdb::NewFixedPrefixTransform(1));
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
  // Files are synced incrementally, so that the sync of a write does not wait behind a large file.
  options.bytes_per_sync = kMiB;

  // If the last write before a crash was not synced, the replayed log may exist only in the page
  // cache. Later writes depend on it, so it is flushed to a file to survive a power cut.
  options.avoid_flush_during_recovery = false;

  options.max_bgerror_resume_count = 0;  // After an error, Recover reopens the database instead.

  options.info_log = std::make_shared<ForwardingLogger>();
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  return options;
}

// Returns the argument through which RocksDB hands over a database that it has opened.
auto Receive(std::unique_ptr<rocksdb::DB>& database) {
#if ROCKSDB_MAJOR >= 10
  return &database;
#else
  return std::out_ptr(database);
#endif
}

// Each write is synced before the next begins, so a power cut can tear only the last one, which was
// not acknowledged. If complete writes follow the damage, it has another cause, and acknowledged
// writes are lost.
bool LogIsDamagedOnlyAtItsEnd(rocksdb::Options options, const std::string& folder) {
  const auto last_write = [&](rocksdb::WALRecoveryMode mode) {
    options.wal_recovery_mode = mode;
    std::unique_ptr<rocksdb::DB> database;
    const rocksdb::Status opened = rocksdb::DB::OpenForReadOnly(options, folder, Receive(database));
    return opened.ok() ? database->GetLatestSequenceNumber() : 0;
  };
  return last_write(rocksdb::WALRecoveryMode::kPointInTimeRecovery) ==
         last_write(rocksdb::WALRecoveryMode::kSkipAnyCorruptedRecords);
}

// Opening a database replaces some of its files, and its owner could not read those of root.
Status CheckOwner(const std::string& folder) {
  if (struct stat file{};
      geteuid() == 0 && stat((folder + "/CURRENT").c_str(), &file) == 0 && file.st_uid != 0) {
    return PermissionDeniedError(fmt::format(
        "{} belongs to another account, which could not use it after root: run this command with "
        "`sudo -u '#{}'`, or change the owner of the files",
        folder, file.st_uid));
  }
  return {};
}

// The programs' umask covers new files, but a copied or older database may be readable by all. The
// folder keeps its mode, because it may be a mount point or have other uses. A file that a
// compaction has just removed, or that belongs to another account, is skipped.
void MakeFilesPrivate(rocksdb::DB& database) {
  namespace fs = std::filesystem;
  std::vector<std::string> names;
  std::uint64_t manifest_bytes = 0;
  if (database.GetLiveFiles(names, &manifest_bytes, /*flush_memtable=*/false).ok()) {
    for (const std::string& name : names) {
      std::error_code ignored;
      fs::permissions(database.GetName() + name, fs::perms::group_all | fs::perms::others_all,
                      fs::perm_options::remove, ignored);
    }
  }
}

}  // namespace

// RocksDB's message already names the file, if one is involved.
Status ToStatus(const rocksdb::Status& status) {
  return status.ok() ? Status() : Status(MakeError(ToErrorCode(status), status.ToString()));
}

Status SyncFolder(const std::filesystem::path& folder) {
  const FileDescriptor file(open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (file.get() < 0 || fsync(file.get()) != 0) {
    const int number = errno;
    return IoError(folder.string() + ": " + std::generic_category().message(number));
  }
  return {};
}

Result<std::shared_ptr<rocksdb::DB>> OpenDatabase(const std::string& folder,
                                                  const RocksOptions& tuning) {
  std::error_code ignored;
  if (const Status made = MakeFolder(std::filesystem::absolute(folder, ignored)); !made) {
    return made.error();
  }
  HF_RETURN_IF_ERROR(CheckOwner(folder));
  rocksdb::Options options = DatabaseOptions(tuning);
  std::unique_ptr<rocksdb::DB> database;
  // This mode accepts a truncated log, but no other damage.
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  rocksdb::Status status = rocksdb::DB::Open(options, folder, Receive(database));
  if (status.IsCorruption()) {
    if (!LogIsDamagedOnlyAtItsEnd(options, folder)) {
      return CorruptError(folder +
                          "/*.log: damaged before its end, so acknowledged writes are lost");
    }
    options.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
    status = rocksdb::DB::Open(options, folder, Receive(database));
  }
  if (IsLocked(status)) {
    return BusyError(folder + " is open in another process");
  }
  if (!status.ok()) {
    return ToStatus(status).error().WithContext(folder);
  }
  MakeFilesPrivate(*database);
  // The level applies to this thread, which will write. By default RocksDB counts every key
  // comparison, which costs about 5 % of a write.
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable);
  return std::shared_ptr<rocksdb::DB>(std::move(database));
}

}  // namespace holdfast::keyspace
