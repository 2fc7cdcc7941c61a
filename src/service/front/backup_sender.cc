// Writes a backup at a gentle pace, and hands it to a front piece by piece.
#include "service/front/backup_sender.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include <fmt/core.h>
#include <pthread.h>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "service/journal/layout.h"

namespace holdfast::front {
namespace {

// A front's thread often drives the engine, so it gets small pieces and at most 64 MiB per second.
constexpr std::size_t kPieceBytes = std::size_t{128} << 10U;
constexpr Duration kPiecePause = Millis(2);
// Like a snapshot, a backup works a quarter of the time, because commits need the disk and etcd.
constexpr int kPausePerWork = 3;
constexpr Duration kWorkBetweenPauses = Millis(5);
constexpr Duration kPauseMax = Millis(100);
constexpr Duration kHeartbeatInterval = Seconds(1);

}  // namespace

// What the sender's thread shares with a front. The mutex guards the members after it.
struct BackupDownload::Channel {
  // Sleeps, unless the backup ends first.
  Status Pause(Duration time) {
    std::unique_lock lock(mutex);
    changed.wait_for(lock, time, [this] { return !status.ok(); });
    return status;
  }

  // Waits until the front has taken the piece.
  Status Offer(BackupPiece next, Duration timeout) {
    std::unique_lock lock(mutex);
    piece = std::move(next);
    wake();
    if (!changed.wait_for(lock, timeout, [this] { return !piece.has_value() || !status.ok(); })) {
      return UnavailableError("the client has stopped reading");
    }
    return piece.has_value() ? status : Status();
  }

  void Fail(const Error& error) {
    const std::lock_guard lock(mutex);
    status = error;
    is_over = true;
    changed.notify_all();
  }

  std::function<void()> wake;
  std::atomic<bool> is_over = false;  // The next backup may begin.
  std::condition_variable changed;
  std::mutex mutex;
  std::optional<BackupPiece> piece;
  Status status;
};

BackupDownload::~BackupDownload() {
  channel_->Fail(UnavailableError("the call has ended"));
}

std::optional<BackupPiece> BackupDownload::Take() {
  const std::lock_guard lock(channel_->mutex);
  if (channel_->piece.has_value() && channel_->piece->is_last()) {
    channel_->is_over = true;
  }
  channel_->changed.notify_all();
  return std::exchange(channel_->piece, std::nullopt);
}

Status BackupDownload::status() const {
  const std::lock_guard lock(channel_->mutex);
  return channel_->status;
}

BackupSender::BackupSender(storage::FileSystem& files, Options options, journal::BackupWriter write)
    : files_(files),
      options_(std::move(options)),
      write_(std::move(write)),
      thread_(std::bind_front(&BackupSender::Run, this)) {}

BackupSender::~BackupSender() {
  if (newest_ != nullptr) {
    newest_->Fail(UnavailableError("the server is stopping"));
  }
}

Result<std::unique_ptr<BackupDownload>> BackupSender::Begin(std::function<void()> wake) {
  const std::lock_guard lock(mutex_);
  if (newest_ != nullptr && !newest_->is_over) {
    // The field tells a client that its turn will come, so that it goes on trying.
    return Error{ErrorCode::kUnavailable, "this node is busy with another backup; retry later",
                 "backups", "1 at a time"};
  }
  newest_ = std::make_shared<Channel>();
  newest_->wake = std::move(wake);
  begun_.notify_one();
  return std::make_unique<BackupDownload>(newest_);
}

void BackupSender::Run(const std::stop_token& stop) {
  pthread_setname_np(pthread_self(), "backup");
  std::shared_ptr<Channel> channel;
  std::unique_lock lock(mutex_);
  while (begun_.wait(lock, stop, [&] { return newest_ != channel; })) {
    channel = newest_;
    lock.unlock();
    if (const Status sent = PrepareAndSend(*channel); !sent.ok()) {
      log::Warning("a backup has failed error=\"{}\"", sent.error().message);
      channel->Fail(UnavailableError("the backup has failed: " + sent.error().message));
      channel->wake();
    }
    lock.lock();
  }
}

Status BackupSender::CheckFreeSpace() {
  HF_ASSIGN_OR_RETURN(const std::uint64_t free_bytes, files_.FreeSpace(options_.directory));
  return free_bytes >= options_.free_bytes_min
             ? Status()
             : DiskFullError(
                   fmt::format("the server's disk needs room for it and {} MiB more; "
                               "`holdfast backup DIR FILE` on that machine can use another disk",
                               options_.free_bytes_min >> 20U));
}

Result<std::unique_ptr<storage::File>> BackupSender::Prepare(Channel& channel) {
  BootTime resumed_at = BootNow();
  BootTime heartbeat_at = resumed_at + kHeartbeatInterval;
  int attempts = 1;
  const auto pace = [&]() -> Status {
    const BootTime now = BootNow();
    if (now - resumed_at < kWorkBetweenPauses) {
      return {};
    }
    if (now >= heartbeat_at) {
      heartbeat_at = now + kHeartbeatInterval;
      HF_RETURN_IF_ERROR(channel.Offer({}, options_.stall_timeout));
    }
    // A later attempt pauses less, because etcd may have compacted the log under the earlier one.
    const Duration pause = (kPausePerWork / attempts) * (now - resumed_at);
    HF_RETURN_IF_ERROR(channel.Pause(std::min(pause, kPauseMax)));
    resumed_at = BootNow();
    return CheckFreeSpace();
  };
  // If the server crashes while the file still has this name, its next start removes it.
  const std::string path = journal::PathIn(options_.directory, journal::kPendingBackupName);
  for (;; ++attempts) {
    HF_RETURN_IF_ERROR(CheckFreeSpace());
    HF_ASSIGN_OR_RETURN(std::unique_ptr<storage::File> file, files_.Create(path));
    const Result<journal::BackupSummary> written = write_(*file, pace);
    HF_RETURN_IF_ERROR(files_.Remove(path));
    if (written.ok()) {
      return file;
    }
    if (!journal::ShouldRetryBackup(written.error(), attempts)) {
      return written.error();
    }
  }
}

Status BackupSender::PrepareAndSend(Channel& channel) {
  HF_ASSIGN_OR_RETURN(const std::unique_ptr<storage::File> file, Prepare(channel));
  HF_ASSIGN_OR_RETURN(const std::uint64_t size, file->Size());
  for (std::uint64_t offset = 0; offset < size; offset += kPieceBytes) {
    HF_RETURN_IF_ERROR(channel.Pause(kPiecePause));
    HF_ASSIGN_OR_RETURN(std::string data, file->ReadAt(offset, kPieceBytes));
    HF_RETURN_IF_ERROR(channel.Offer({size, offset, std::move(data)}, options_.stall_timeout));
  }
  log::Info("a backup was sent bytes={}", size);
  return {};
}

}  // namespace holdfast::front
