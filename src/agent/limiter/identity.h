// A quota agent's identity: an id, and an incarnation number that rises with each start (Q7 in
// docs/internals/protocols/quota.md). Both are stored in a directory that one agent locks at a
// time, so that the service recognizes a restarted agent and gives it its previous lease sizes.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "client/library/quota_lease_hooks.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"

namespace holdfast::agent {

class Identity final : public client::IncarnationCounter {
 public:
  // Creates and locks the directory. `name` is the id for a new agent; if it is empty, a random id
  // is used. It is an error if the directory already belongs to another id. With an empty
  // `directory`, each process is a new agent.
  static Result<Identity> Open(storage::FileSystem& files, const std::string& directory,
                               const std::string& name);

  const std::string& id() const { return id_; }
  std::uint64_t start() const override { return start_; }
  // The new number is durable before this returns.
  Status BeginIncarnation() override;

 private:
  explicit Identity(storage::FileSystem& files) : files_(&files) {}
  Status Read(const std::string& path);
  Status Write(std::uint64_t start) const;

  storage::FileSystem* files_;
  std::string directory_;  // Empty if nothing is stored.
  std::unique_ptr<storage::DirectoryLock> lock_;
  std::string id_;
  std::uint64_t start_ = 0;
};

}  // namespace holdfast::agent
