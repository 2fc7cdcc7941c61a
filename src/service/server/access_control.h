// Owns the authenticators of a server's listeners, and keeps their directory up to date with the
// token files and the log.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/auth/authenticator.h"
#include "common/auth/token_memory.h"
#include "service/core/machine.h"
#include "service/server/config.h"

namespace holdfast::server {

class AccessControl {
 public:
  // Reads the token files and what the node remembers about them. It writes nothing, and fails
  // with kCorrupt if that memory is damaged.
  static Result<std::unique_ptr<AccessControl>> Open(const Config& config);

  // They differ only in the role of anonymous callers, which depends on the listener's address.
  const auth::Authenticator& for_main() const { return *main_; }
  const auth::Authenticator& for_http() const { return *http_; }
  const auth::Authenticator& for_resp() const { return *resp_; }

  // These write to the data directory, so the runner must have locked it. The first reads the token
  // files again, and with `source` also the tables. The second is the runner's
  // engine::StateListener.
  Status Reload(const std::function<Result<Config>()>& source = {});
  void OnState(const core::Machine& machine, bool follows);

  // Returns the tokens that were deleted from the files, and that the log can record but has not.
  std::vector<auth::TokenHash> ListUnrecordedRevocations();

 private:
  AccessControl() = default;
  Status SaveMemory();

  std::string data_directory_;  // It is empty for a single server, which needs no memory.
  std::optional<auth::Authenticator> main_;
  std::optional<auth::Authenticator> http_;
  std::optional<auth::Authenticator> resp_;
  std::mutex memory_mutex_;
  auth::TokenMemory memory_;
  std::string saved_memory_;
  // This has a mutex of its own, because the runner must not wait while the memory is saved.
  std::mutex log_mutex_;
  std::optional<std::set<auth::TokenHash>> revoked_in_log_;  // It is set once the log can have any.
  auth::TokenHash last_revoked_in_log_{};                    // Only OnState uses it.
};

}  // namespace holdfast::server
