#include "service/server/access_control.h"

#include <utility>

#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/net/listen.h"
#include "common/storage/posix_file_system.h"
#include "common/storage/replace_file.h"
#include "service/core/identities/identities.h"
#include "service/rights/log_identities.h"

namespace holdfast::server {
namespace {

std::string TokenMemoryPath(const std::string& data_directory) {
  return data_directory + "/" + auth::TokenMemory::kFileName;
}

Result<auth::TokenMemory> ReadTokenMemory(const std::string& path) {
  if (!storage::PosixFileSystem().Exists(path)) {
    return auth::TokenMemory();
  }
  HF_ASSIGN_OR_RETURN(const std::string text, ReadTextFile(path));
  Result<auth::TokenMemory> memory = auth::TokenMemory::Parse(text);
  return memory.ok() ? memory
                     : memory.error().WithContext(
                           path + ", which you can correct or copy from another node");
}

}  // namespace

Result<std::unique_ptr<AccessControl>> AccessControl::Open(const Config& config) {
  std::unique_ptr<AccessControl> access(new AccessControl());
  if (!config.etcd_endpoints.empty()) {
    access->data_directory_ = config.data_dir;
    HF_ASSIGN_OR_RETURN(access->memory_, ReadTokenMemory(TokenMemoryPath(config.data_dir)));
    access->saved_memory_ = access->memory_.Format();
  }
  auth::AuthenticatorOptions options{.identities = config.identities,
                                     .client_certificates = !config.tls_client_ca.empty(),
                                     .loopback = net::IsLoopback(config.listen),
                                     .anonymous_any_address = config.anonymous_any_address,
                                     .local_admin = config.local_admin,
                                     .requires_identity = config.tls_require_identity,
                                     .awaits_tokens = config.reload_identities};
  // Only these machines get their files as copies of generated folders. Elsewhere, as in
  // Kubernetes, a token that is put back into its file works again.
  if (!config.cluster_nodes.empty() && !config.cluster_follow_nodes) {
    options.remove_revoked = [&self = *access](std::vector<auth::KnownIdentity>& identities) {
      const std::lock_guard lock(self.memory_mutex_);
      return self.memory_.Apply(identities);
    };
  }
  HF_ASSIGN_OR_RETURN(access->main_, auth::Authenticator::Create(options));
  access->main_->directory().AwaitLog(access->memory_.replaced());
  access->http_ = access->main_->ForListener(net::IsLoopback(config.http_listen));
  access->resp_ = access->main_->ForListener(net::IsLoopback(config.resp_listen));
  return access;
}

Status AccessControl::Reload(const std::function<Result<Config>()>& source) {
  const std::uint64_t before = main_->directory().revocations();
  // Tokens are revoked even while the tables are invalid.
  Status read = main_->Reload();
  if (source) {
    const Result<Config> config = source();
    read = config.ok() ? main_->ReplaceIdentities(config->identities) : config.error();
  }
  const Status saved = SaveMemory();
  if (main_->directory().revocations() != before) {
    log::Info("a token was revoked, which ends its watches and waiting requests");
  }
  // There is an alarm too, but the administrator may have no token left with which to read it.
  if (const auto files = main_->directory().file_identities();
      read.ok() && saved.ok() && !files->with_revoked_token.empty()) {
    return AlreadyExistsError("the identity " + files->with_revoked_token.front() +
                              " lists a token that was deleted earlier, which stays revoked: list "
                              "a current or new one instead");
  }
  return read.ok() ? saved : read;
}

void AccessControl::OnState(const core::Machine& machine, bool follows) {
  auth::Directory& directory = main_->directory();
  const std::uint64_t before = directory.revocations();
  auth::FollowLog(machine, follows, directory);
  if (directory.revocations() != before) {
    // This waits for the disk only after an import. Reload repeats and reports a failure.
    (void)SaveMemory();
  }
  const core::Identities& identities = machine.identities();
  if (core::StoresFileRevocations(machine.feature_level()) &&
      (!revoked_in_log_.has_value() ||
       last_revoked_in_log_ != identities.last_revoked_file_token())) {
    last_revoked_in_log_ = identities.last_revoked_file_token();
    const std::lock_guard lock(log_mutex_);
    revoked_in_log_.emplace(std::from_range, identities.revoked_file_tokens());
  }
}

std::vector<auth::TokenHash> AccessControl::ListUnrecordedRevocations() {
  std::unique_lock memory_lock(memory_mutex_);
  std::vector<auth::TokenHash> tokens = memory_.ListRevoked();
  memory_lock.unlock();
  const std::lock_guard lock(log_mutex_);
  if (!revoked_in_log_.has_value()) {
    return {};
  }
  // The log has forgotten the oldest ones of a full list, and must not be told them again.
  if (revoked_in_log_->size() == core::kRevokedFileTokensKept) {
    tokens.erase(tokens.begin(), tokens.begin() + std::ssize(tokens) / 2);
  }
  std::erase_if(tokens, [&](const auto& token) { return revoked_in_log_->contains(token); });
  return tokens;
}

Status AccessControl::SaveMemory() {
  const std::lock_guard lock(memory_mutex_);
  memory_.set_replaced(main_->directory().file_identities()->replaced);
  std::string text = memory_.Format();
  if (data_directory_.empty() || text == saved_memory_) {
    return {};
  }
  storage::PosixFileSystem files;
  const std::string path = TokenMemoryPath(data_directory_);
  HF_RETURN_IF_ERROR(storage::ReplaceFile(files, data_directory_, path, path + ".new",
                                          [&text]() -> Result<std::string> { return text; }));
  saved_memory_ = std::move(text);
  return {};
}

}  // namespace holdfast::server
