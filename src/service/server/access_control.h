// Owns the authenticators of a server's listeners, and keeps their directory up to date with the
// token files and the log.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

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
};

}  // namespace holdfast::server
