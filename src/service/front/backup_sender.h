// Prepares the backups that clients download, one at a time and on a thread of its own.
//
// A backup is first written to a temporary file in the data directory. A slow client therefore
// cannot make it miss a part of the log, its size is known before its first byte is sent, and a
// crash leaves nothing behind.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "common/base/time.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"
#include "service/journal/backup.h"

namespace holdfast::front {

// A piece without data only shows that the file is still being prepared.
struct BackupPiece {
  std::uint64_t file_bytes = 0;
  std::uint64_t offset = 0;
  std::string data;

  bool is_last() const { return !data.empty() && offset + data.size() == file_bytes; }
};

// A front's end of one backup. Destroying it cancels the backup. No method blocks.
class BackupDownload {
 public:
  struct Channel;
  explicit BackupDownload(std::shared_ptr<Channel> channel) : channel_(std::move(channel)) {}
  ~BackupDownload();
  BackupDownload(const BackupDownload&) = delete;
  BackupDownload& operator=(const BackupDownload&) = delete;

  // Returns the next piece if it is ready. Only then is the one after it offered.
  std::optional<BackupPiece> Take();
  // Returns kUnavailable once the backup has failed, since another node may do better.
  Status status() const;

 private:
  const std::shared_ptr<Channel> channel_;
};

// Thread-safe.
class BackupSender {
 public:
  struct Options {
    std::string directory;
    // The download fails if its client takes no piece for this long.
    Duration stall_timeout = Seconds(30);
    // A backup fails rather than leave less space than this to the journal or to etcd.
    std::uint64_t free_bytes_min = std::uint64_t{256} << 20U;
  };

  BackupSender(storage::FileSystem& files, Options options, journal::BackupWriter write);
  // Cancels the current backup, and waits for the thread.
  ~BackupSender();

  // Any thread may call `wake` when there is a piece or a failure, even after the download's end.
  // Fails with kUnavailable during another backup.
  Result<std::unique_ptr<BackupDownload>> Begin(std::function<void()> wake);

 private:
  using Channel = BackupDownload::Channel;

  void Run(const std::stop_token& stop);
  Result<std::unique_ptr<storage::File>> Prepare(Channel& channel);
  Status PrepareAndSend(Channel& channel);
  Status CheckFreeSpace();

  storage::FileSystem& files_;
  const Options options_;
  const journal::BackupWriter write_;
  std::mutex mutex_;
  std::condition_variable_any begun_;
  std::shared_ptr<Channel> newest_;  // The mutex guards it.
  std::jthread thread_;
};

}  // namespace holdfast::front
