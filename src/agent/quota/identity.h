// Who an agent is: an id, and the number of its start, which rises with each one (Q7 of
// docs/QUOTA.md). Both are in a directory that only one agent has at a time, so that the service
// knows a restarted agent again and gives it what it had.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "client/library/quota_lease_hooks.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"

namespace holdfast::agent {

class Identity final : public client::Starts {
 public:
  // Creates and locks the directory. `name`: the id of a new agent, empty for one by chance. An
  // agent that has another name already keeps it, and this is an error.
  // Without a directory each process is an agent of its own.
  static Result<Identity> Open(storage::FileSystem& files, const std::string& directory,
                               const std::string& name);

  const std::string& id() const { return id_; }
  std::uint64_t start() const override { return start_; }
  // Durable before it returns.
  Status BeginStart() override;

 private:
  explicit Identity(storage::FileSystem& files) : files_(&files) {}
  Status Read(const std::string& path);
  Status Write(std::uint64_t start) const;

  storage::FileSystem* files_;
  std::string directory_;  // empty: none
  std::unique_ptr<storage::DirectoryLock> lock_;
  std::string id_;
  std::uint64_t start_ = 0;
};

}  // namespace holdfast::agent
