#include "service/server/backup_schedule.h"

#include <algorithm>
#include <filesystem>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/periodic.h"
#include "common/base/status_macros.h"
#include "service/core/limits.h"
#include "service/engine/level_rise.h"
#include "service/journal/layout.h"
#include "service/server/backup_folder.h"
#include "service/server/disk_space.h"

namespace holdfast::server {
namespace {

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
                 front::BackupSender& sender, UpgradeBackupProgress& upgrade, RestoreNeeds& needs)
      : config_(config),
        runner_(runner),
        sender_(sender),
        upgrade_(upgrade),
        needs_(needs),
        files_(files) {}

  void operator()(const std::stop_token& stop) {
    const Status done = TakeNextStep(stop);
    retry_after_ = done.ok() ? Duration() : NextBackupRetry(config_, retry_after_);
    if (!done.ok() && !stop.stop_requested()) {
      log::Error("a scheduled backup has failed error=\"{}\"", done.error().message);
      upgrade_.has_failed = NeedsUpgradeBackup();
      needs_.has_failed = HasUnsavedChange();
      WaitToRetry(stop);
    }
  }

 private:
  bool NeedsUpgradeBackup() const {
    return upgrade_.state == engine::UpgradeBackup::kMissing && IsRiseDue(runner_.Stats());
  }

  bool HasUnsavedChange() const {
    const std::string saved = ReadBackupMarker(config_, journal::kBackupKnowsName);
    return !saved.empty() && saved != ToHex(needs_.digest().value_or(Id128{}));
  }

  // The wait ends early if the rise becomes due, or no longer waits for this node.
  void WaitToRetry(const std::stop_token& stop) {
    const BootTime end = BootNow() + retry_after_;
    while (BootNow() < end && upgrade_.has_failed == NeedsUpgradeBackup() &&
           SleepUnlessStopped(stop, std::min(Seconds(1), end - BootNow()))) {
    }
  }

  // Gives a backup a second name, which the rotation does not delete. Some network volumes have no
  // hard links.
  static Status Keep(const std::string& path) {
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
    const bool precedes_rise = NeedsUpgradeBackup();
    upgrade_.has_failed = upgrade_.has_failed && precedes_rise;
    // It is read before the backup begins, so the backup knows at least as much.
    const std::optional<Id128> digest = needs_.digest();
    if (!stats.accepting_writes || (!stats.member.has_value() && stats.engine.batches == 0) ||
        !digest.has_value()) {
      return {};
    }
    const BackupFolder folder(config_, stats.log_id);
    const std::vector<StoredBackup> backups = folder.List();
    const auto regular =
        std::ranges::find(backups.rbegin(), backups.rend(), false, &StoredBackup::follows_change);
    // A cluster's recovery starts a new log, and that of a single server deletes this file.
    const bool is_new_log =
        ReadBackupMarker(config_, journal::kBackedUpName) != ToHex(stats.log_id);
    const bool is_regular = precedes_rise || is_new_log || regular == backups.rend() ||
                            regular->Age(WallNow()) >= config_.backup_interval;
    needs_.has_failed = needs_.has_failed && HasUnsavedChange();
    const BootTime began = BootNow();
    if (!is_regular && (ReadBackupMarker(config_, journal::kBackupKnowsName) == ToHex(*digest) ||
                        !change_limit_.Allows(began))) {
      return {};
    }
    // The operator may have restored the wrong backup, so the last one before that must stay.
    if (is_new_log && !backups.empty()) {
      (void)Keep(
          folder.PathOf(backups.back()));  // A new backup is worth more than keeping this one.
    }
    const std::string path = folder.PathOf({backups.empty() ? 1 : backups.back().number + 1,
                                            WallNow(), /*follows_change=*/!is_regular});
    HF_RETURN_IF_ERROR(Take(folder.temporary_path(), path, stop));
    needs_.has_failed = false;
    if (precedes_rise) {
      // It is the last one that the previous release can restore.
      HF_RETURN_IF_ERROR(Keep(path));
      upgrade_.has_failed = false;
      upgrade_.state = engine::UpgradeBackup::kTaken;
    }
    if (is_regular) {
      HF_RETURN_IF_ERROR(
          WriteBackupMarker(files_, config_, journal::kBackedUpName, ToHex(stats.log_id)));
    } else {
      change_limit_.Record(began, BootNow());
    }
    HF_RETURN_IF_ERROR(
        WriteBackupMarker(files_, config_, journal::kBackupKnowsName, ToHex(*digest)));
    for (const StoredBackup& backup :
         FindSurplus(folder.List(), config_.backup_keep, config_.backup_interval)) {
      HF_RETURN_IF_ERROR(files_.Remove(folder.PathOf(backup)));
    }
    return {};
  }

  // The file gets its name only once it has been read back from the disk.
  Status Take(const std::string& temporary, const std::string& path, const std::stop_token& stop) {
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
    HF_RETURN_IF_ERROR(files_.Rename(temporary, path));
    log::Info("a scheduled backup was taken file={} last_index={}", path, read->last_index);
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

  const Config& config_;
  engine::Runner& runner_;
  front::BackupSender& sender_;
  UpgradeBackupProgress& upgrade_;
  RestoreNeeds& needs_;
  storage::FileSystem& files_;
  Duration retry_after_{};
  ChangeBackupLimit change_limit_;
};

}  // namespace

void RestoreNeeds::OnState(const core::Machine& machine, bool follows) {
  if (!follows || machine.index() == 0 || machine.now() < next_at_) {
    return;
  }
  next_at_ = machine.now() + Millis(500);
  const Id128 digest = machine.DigestRestoreNeeds();
  const std::lock_guard lock(mutex_);
  digest_ = digest;
}

std::optional<Id128> RestoreNeeds::digest() const {
  const std::lock_guard lock(mutex_);
  return digest_;
}

std::jthread StartBackupSchedule(const Config& config, storage::FileSystem& files,
                                 engine::Runner& runner, front::BackupSender& sender,
                                 UpgradeBackupProgress& upgrade, RestoreNeeds& needs) {
  return config.backup_dir.empty()
             ? std::jthread()
             : RunPeriodically(Seconds(1),
                               BackupSchedule(config, files, runner, sender, upgrade, needs));
}

}  // namespace holdfast::server
