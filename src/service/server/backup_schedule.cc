#include "service/server/backup_schedule.h"

#include <algorithm>
#include <filesystem>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/periodic.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/process/child_process.h"
#include "common/storage/replace_file.h"
#include "service/core/limits.h"
#include "service/engine/level_rise.h"
#include "service/journal/layout.h"
#include "service/server/backup_folder.h"
#include "service/server/disk_space.h"

namespace holdfast::server {
namespace {

constexpr Duration kLongestRetry = Seconds(600);

// Returns whether only the backup keeps the log from rising. An earlier one could be days old by
// the time that the last node is upgraded.
bool IsRiseDue(const engine::RunnerStats& stats) {
  if (!stats.member.has_value()) {
    return stats.engine.feature_level < core::kFeatureLevelMax;
  }
  // Below kFeatureLevelMin, this node may not yet have seen the first batch of a new log.
  const engine::MemberStatus& member = *stats.member;
  return member.feature_level >= core::kFeatureLevelMin &&
         member.feature_level < core::kFeatureLevelMax && !member.peers.empty() &&
         engine::AllSupport(member.peers, core::kFeatureLevelMax);
}

class BackupSchedule {
 public:
  BackupSchedule(const Config& config, storage::FileSystem& files, engine::Runner& runner,
                 front::BackupSender& sender, UpgradeBackupProgress& upgrade)
      : config_(config),
        runner_(runner),
        sender_(sender),
        upgrade_(upgrade),
        folder_(config),
        files_(files) {}

  void operator()(const std::stop_token& stop) {
    const Status done = TakeNextStep(stop);
    retry_after_ = done.ok() ? Duration() : std::clamp(2 * retry_after_, Seconds(1), kLongestRetry);
    if (!done.ok() && !stop.stop_requested()) {
      log::Error("a scheduled backup has failed error=\"{}\"", done.error().message);
      upgrade_.has_failed = NeedsUpgradeBackup();
      WaitToRetry(stop);
    }
  }

 private:
  bool NeedsUpgradeBackup() const {
    return upgrade_.state == engine::UpgradeBackup::kMissing && IsRiseDue(runner_.Stats());
  }

  // The wait ends early if the rise becomes due, or no longer waits for this node.
  void WaitToRetry(const std::stop_token& stop) {
    const BootTime end = BootNow() + std::min(retry_after_, config_.backup_interval);
    while (BootNow() < end && upgrade_.has_failed == NeedsUpgradeBackup() &&
           SleepUnlessStopped(stop, std::min(Seconds(1), end - BootNow()))) {
    }
  }

  // Gives a backup a second name, which the rotation does not delete. Some network volumes have no
  // hard links.
  Status Keep(const StoredBackup& backup) const {
    const std::string path = folder_.PathOf(backup);
    std::error_code error;
    std::filesystem::create_hard_link(path, path + ".kept", error);
    if (error && error != std::errc::file_exists) {
      std::filesystem::copy_file(path, path + ".kept", error);
    }
    return error && error != std::errc::file_exists
               ? UnavailableError("cannot keep " + path + ": " + error.message())
               : Status();
  }

  Status TakeNextStep(const std::stop_token& stop) {
    const engine::RunnerStats stats = runner_.Stats();
    const std::vector<StoredBackup> backups = folder_.List();
    const StoredBackup newest = backups.empty() ? StoredBackup() : backups.back();
    // A cluster's recovery starts a new log, and that of a single server deletes this file.
    const bool is_new_log = Recall(journal::kBackedUpName) != ToHex(stats.log_id);
    const bool serves =
        stats.accepting_writes && (stats.member.has_value() || stats.engine.batches > 0);
    const bool precedes_rise = NeedsUpgradeBackup();
    upgrade_.has_failed = upgrade_.has_failed && precedes_rise;
    if (serves && (precedes_rise || backups.empty() || is_new_log ||
                   newest.Age(WallNow()) >= config_.backup_interval)) {
      // A server that has lost its data starts empty, and must not displace the last good backup.
      if (is_new_log && !backups.empty()) {
        (void)Keep(newest);  // A new backup is worth more than keeping this one.
      }
      const StoredBackup backup{newest.number + 1, WallNow()};
      HF_RETURN_IF_ERROR(Take(backup, stop));
      if (precedes_rise) {
        // It is the last one that the previous release can restore.
        HF_RETURN_IF_ERROR(Keep(backup));
        upgrade_.has_failed = false;
        upgrade_.state = engine::UpgradeBackup::kTaken;
      }
      HF_RETURN_IF_ERROR(Remember(journal::kBackedUpName, ToHex(stats.log_id)));
      HF_RETURN_IF_ERROR(DeleteSurplus());
    }
    return config_.backup_command.empty() ? Status() : CopyNewest(stop);
  }

  Status DeleteSurplus() {
    std::vector<StoredBackup> backups = folder_.List();
    backups.resize(CountSurplus(backups, config_.backup_keep, config_.backup_interval));
    for (const StoredBackup& backup : backups) {
      HF_RETURN_IF_ERROR(files_.Remove(folder_.PathOf(backup)));
    }
    return {};
  }

  // The file gets its name only once it has been read back from the disk.
  Status Take(const StoredBackup& backup, const std::stop_token& stop) {
    const std::string temporary = folder_.temporary_path();
    const auto discard = [&] {
      return files_.Exists(temporary) ? files_.Remove(temporary) : Status();
    };
    const auto pace = [&](const auto& /*part*/) {
      return stop.stop_requested() ? Status(UnavailableError("the server is stopping")) : Status();
    };
    HF_RETURN_IF_ERROR(files_.CreateDirectory(config_.backup_dir));
    HF_RETURN_IF_ERROR(discard());
    const Status written = Download(temporary, stop);
    files_.DropFromCache(temporary);
    const auto read =
        written.ok() ? journal::VisitBackup(files_, temporary, pace, pace) : written.error();
    if (!read.ok()) {
      HF_RETURN_IF_ERROR(discard());
      return read.error();
    }
    HF_RETURN_IF_ERROR(files_.Rename(temporary, folder_.PathOf(backup)));
    log::Info("a scheduled backup was taken file={} last_index={}", folder_.PathOf(backup),
              read->last_index);
    return files_.SyncDirectory(config_.backup_dir);
  }

  Status CheckRoom(std::uint64_t bytes) const {
    return HasRoom(MeasureDisk(config_.data_dir, config_.disk_reserve_bytes), config_.backup_dir,
                   bytes)
               ? Status()
               : DiskFullError("the rest of the disk is reserved for the data");
  }

  // The sender paces the work, and keeps the server from removing what the backup needs.
  Status Download(const std::string& path, const std::stop_token& stop) {
    HF_RETURN_IF_ERROR(CheckRoom(0));
    HF_ASSIGN_OR_RETURN(const auto file, files_.Create(path));
    HF_ASSIGN_OR_RETURN(const auto download, sender_.Begin([] {}));
    while (SleepUnlessStopped(stop, Millis(2))) {
      const std::optional<front::BackupPiece> piece = download->Take();
      if (!piece.has_value() || piece->data.empty()) {
        HF_RETURN_IF_ERROR(download->status());
        continue;
      }
      HF_RETURN_IF_ERROR(piece->offset == 0 ? CheckRoom(piece->file_bytes) : Status());
      HF_RETURN_IF_ERROR(file->WriteAt(piece->offset, piece->data));
      if (piece->is_last()) {
        return file->Sync();
      }
      // One large sync at the end would delay those of the journal.
      HF_RETURN_IF_ERROR(piece->offset % (std::uint64_t{4} << 20U) == 0 ? file->Sync() : Status());
    }
    return UnavailableError("the server is stopping");
  }

  Status CopyNewest(const std::stop_token& stop) {
    const std::vector<StoredBackup> backups = folder_.List();
    const std::string path = backups.empty() ? "" : folder_.PathOf(backups.back());
    if (path.empty() || path == Recall(journal::kBackupCopiedName)) {
      return {};
    }
    process::ChildProcess command({.name = "backup.command",
                                   .environment = process::CurrentEnvironment(),
                                   .restarts = false,
                                   .stop_timeout = Seconds(1)});
    command.KeepRunning({"/bin/sh", "-c", config_.backup_command, "sh", path});
    const BootTime deadline = BootNow() + std::max(config_.backup_interval, Seconds(10));
    while (command.state().exits == 0) {
      if (BootNow() > deadline || !SleepUnlessStopped(stop, Millis(100))) {
        return DeadlineExceededError("backup.command has not ended in time");
      }
    }
    return command.state().has_succeeded
               ? Remember(journal::kBackupCopiedName, path)
               : UnavailableError("backup.command " + command.state().last_exit);
  }

  Status Remember(std::string_view name, const std::string& text) {
    const std::string path = journal::PathIn(config_.data_dir, name);
    return storage::ReplaceFile(files_, config_.data_dir, path, path + ".new",
                                [&] { return Result<std::string>(text); });
  }

  std::string Recall(std::string_view name) const {
    const Result<std::string> text = ReadTextFile(journal::PathIn(config_.data_dir, name));
    return text.ok() ? *text : "";
  }

  const Config& config_;
  engine::Runner& runner_;
  front::BackupSender& sender_;
  UpgradeBackupProgress& upgrade_;
  BackupFolder folder_;
  storage::FileSystem& files_;
  Duration retry_after_{};
};

}  // namespace

std::jthread StartBackupSchedule(const Config& config, storage::FileSystem& files,
                                 engine::Runner& runner, front::BackupSender& sender,
                                 UpgradeBackupProgress& upgrade) {
  return config.backup_dir.empty()
             ? std::jthread()
             : RunPeriodically(Seconds(1), BackupSchedule(config, files, runner, sender, upgrade));
}

}  // namespace holdfast::server
