// Keeps the pools that an agent knows in its state directory, so that their settings apply even if
// it starts while the service is away. docs/internals/formats/agent.md describes the file.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "agent/limiter/pool_directory.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"

namespace holdfast::agent {

class PoolsFile {
 public:
  // `files` must outlive this object, and the caller must have locked `directory`.
  PoolsFile(storage::FileSystem& files, std::string directory, std::string name_space);

  // Returns no pools if the file does not exist or belongs to another namespace.
  Result<std::vector<KnownPool>> Read() const;
  // Replaces the file atomically.
  Status Write(const std::vector<KnownPool>& pools) const;

 private:
  storage::FileSystem* files_;
  std::string directory_;
  std::string name_space_;
};

// Writes the file on a thread of its own, at most once a second. Errors are logged.
class PoolsFileWriter {
 public:
  // `get_pools` is called on that thread. The destructor writes any last change.
  PoolsFileWriter(PoolsFile file, std::function<std::vector<KnownPool>()> get_pools);

  // Schedules a write. It is thread-safe, and does not wait for the disk.
  void MarkChanged();

 private:
  void Run(const std::stop_token& stop);

  const PoolsFile file_;
  const std::function<std::vector<KnownPool>()> get_pools_;
  std::mutex mutex_;
  std::condition_variable_any changed_;
  bool is_changed_ = false;
  std::jthread thread_;  // Declared last, because it uses the other members.
};

}  // namespace holdfast::agent
